package standintest

import "time"

// DeleteExpired is one round of the cleaner of server 0.9 or 0.10. It deletes the sealed segments
// whose last message is older than their topic's expiry, and returns how many.
func (d *disk) DeleteExpired() (deleted int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := uint64(time.Now().Add(d.skew).UnixMicro())
	for _, st := range d.streams.all() {
		for _, t := range st.topics.all() {
			for _, p := range t.partitions {
				for p.firstIsDeletable() && p.firstHasExpired(now, t.expiry) {
					p.deleteSegment()
					deleted++
				}
			}
		}
	}
	return deleted
}

// firstHasExpired reports whether the last message of the first segment is older than expiry. Times are in µs.
func (p *partition) firstHasExpired(now, expiry uint64) bool {
	entries := p.segments[0].entries
	if entries == 0 {
		return false
	}
	age := now - min(now, p.time(entries-1))
	return age > expiry
}

// deleteSegment deletes the first segment, which is sealed.
func (p *partition) deleteSegment() {
	p.deleted = deletedSegment{p.segments[0], p.messages[:p.segments[0].entries]}
	for _, m := range p.messages[:p.segments[0].entries] {
		p.drop(m)
	}
	p.messages, p.segments = p.messages[p.segments[0].entries:], p.segments[1:]
	p.first = p.segments[0].start
}
