package segment

// recentMs is the age, in ms, up to which a batch is served without a check of its CRC. Such a batch is almost
// certainly still in the page cache, and so cannot have been damaged on the disk.
const recentMs = 60_000

// recentWrites locates the bytes of a segment that were written in about the last minute. It has two marks that are
// at least half of that time apart, the older one first. The zero value finds no such bytes, which is right for a
// file that recovery has found or the cleaner has written.
type recentWrites [2]writeMark

// writeMark says that the bytes from pos on were written at or after a time, in Unix ms.
type writeMark struct {
	pos, time int64
	set       bool
}

// within reports whether the mark is at most ms old. After the clock has been set back, its age is unknown.
func (m writeMark) within(ms, now int64) bool { return m.set && m.time <= now && now-m.time <= ms }

// NoteWrite records that a batch is written at a position.
func (g *Segment) NoteWrite(pos, now int64) {
	g.Written = now
	w := &g.recent
	if !w[1].within(recentMs/2, now) {
		w[0] = w[1]
		w[1] = writeMark{pos: pos, time: now, set: true}
	}
}

// Recent reports whether all bytes from a position on were written in the last minute. For bytes that are older than
// half of that, it may return false.
func (g *Segment) Recent(pos, now int64) bool {
	for _, m := range g.recent {
		if m.pos <= pos && m.within(recentMs, now) {
			return true
		}
	}
	return false
}
