package segment

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/record"
)

// Offsets are the offsets that describe a log. None of them ever decreases, and Start <= HighWatermark <= Next.
type Offsets struct {
	Start         int64 // the log start offset
	HighWatermark int64 // consumers see the offsets below it
	Next          int64 // offset of the next record that is written
	// SyncedBelow is an offset below which all records survive a power failure, in their segments or in the shared
	// log. Later records may be durable too.
	SyncedBelow int64
}

// Bounds returns the offsets that consumers see.
func (o Offsets) Bounds() backend.Bounds { return backend.Bounds{Start: o.Start, End: o.HighWatermark} }

// Status is a copy of a log's offsets and of its last segment, if it has one.
type Status struct {
	Offsets
	Last Segment
	Size int64 // of all segments, in bytes
}

// Snapshot is a copy of a log's offsets and segments.
type Snapshot struct {
	Offsets
	Segments []Segment
	// Waiting is the number of parts that List.Show holds back.
	Waiting int
}

// CanReplace reports whether a group of segments is in the log, is adjacent, and does not include the last one.
func (s Snapshot) CanReplace(group []Segment) bool {
	rest := s.Segments[IndexFor(s.Segments, group[0].Base):]
	return len(group) < len(rest) && slices.EqualFunc(rest[:len(group)], group, func(a, b Segment) bool { return a.File == b.File })
}

// List is the segments and offsets of one partition. It has no lock and does no I/O: its owner changes
// the files, and then tells it. The zero value is an empty log. The scripts in testdata show its rules.
//
// Consumers see a prefix of the log. Only the last segment can have bytes that they do not see yet.
type List struct {
	segments []Segment // by base offset
	offsets  Offsets
	waiting  []part   // of the last segment, by position
	cursors  *cursors // nil until the first read
}

// part is a range of a segment's bytes that may be shown, but follows bytes that are still hidden. That happens if a
// small batch is committed to the shared log while the large batch before it is still being synced.
type part struct {
	from int64
	to   schema.Extent
}

// NewList returns the log that recovery has found. All of its bytes are visible.
func NewList(offsets Offsets, segments []Segment) List {
	l := List{offsets: offsets, segments: slices.Clone(segments)}
	for i := range l.segments {
		g := &l.segments[i]
		g.makeVisible(g.Extent)
	}
	l.renumber()
	return l
}

// renumber makes the byte positions of the segments contiguous.
func (l *List) renumber() {
	var position int64
	for i := range l.segments {
		l.segments[i].logPosition = position
		position += l.segments[i].Size
	}
}

func (l *List) last() *Segment {
	if len(l.segments) == 0 {
		return nil
	}
	return &l.segments[len(l.segments)-1]
}

// Start returns the log start offset.
func (l *List) Start() int64 { return l.offsets.Start }

// Next returns the offset of the next record that is written.
func (l *List) Next() int64 { return l.offsets.Next }

// Bounds returns the offsets that consumers see.
func (l *List) Bounds() backend.Bounds { return l.offsets.Bounds() }

// Status returns the offsets and the last segment.
func (l *List) Status() Status {
	s := Status{Offsets: l.offsets}
	if last := l.last(); last != nil {
		s.Last = *last
		s.Size = last.logPosition + last.Size - l.segments[0].logPosition
	}
	return s
}

// Snapshot returns the offsets, and the segments from the last one that begins at or below an offset.
func (l *List) Snapshot(from int64) Snapshot {
	s := l.View()
	s.Segments = slices.Clone(l.segments[IndexFor(l.segments, from):])
	return s
}

// View is like Snapshot for all segments, but copies nothing. It is valid only until the list changes.
func (l *List) View() Snapshot {
	return Snapshot{Offsets: l.offsets, Segments: l.segments, Waiting: len(l.waiting)}
}

// Roll seals the last segment, which must be wholly visible, and adds an empty one after it. If the last
// one is empty too, because its first write failed, the new one takes its place.
func (l *List) Roll(next Segment) {
	if old := l.last(); old != nil {
		next.logPosition = old.logPosition + old.Size
		old.Sealed = true
		if old.Size == 0 {
			l.segments = l.segments[:len(l.segments)-1]
		}
	}
	l.segments = append(l.segments, next)
}

// Append adds a batch to the last segment, and returns that segment's new extent. Consumers do not see
// the batch until Show.
func (l *List) Append(b *record.Batch, now int64) schema.Extent {
	g := l.last()
	if g.Size == 0 {
		g.Created = now
	}
	g.NoteWrite(g.Size, now)
	g.add(l.offsets.Next, int64(len(b.Bytes)), l.offsets.Next+int64(b.LastOffsetDelta)+1, b.MaxTimestamp)
	l.offsets.Next = g.Next
	return g.Extent
}

// Backdate moves each segment's last write back to its largest timestamp, and returns copies of the segments.
func (l *List) Backdate() []Segment {
	for i := range l.segments {
		g := &l.segments[i]
		g.Written = min(g.Written, g.LastTimestamp())
	}
	return slices.Clone(l.segments)
}

// Show lets consumers see a file's bytes from a position up to the end of an extent, and reports whether
// they do now. A part that follows bytes that are still hidden waits for them. Such parts must arrive
// in the order of their positions.
func (l *List) Show(f *File, from int64, to schema.Extent) (shown bool) {
	g := l.last()
	if g == nil || g.File != f { // it was wholly visible before it was rolled or dropped
		return false
	}
	if from > g.VisibleSize {
		l.waiting = append(l.waiting, part{from, to})
		return false
	}
	l.show(g, to)
	n := 0
	for ; n < len(l.waiting) && l.waiting[n].from <= g.VisibleSize; n++ {
		l.show(g, l.waiting[n].to)
	}
	l.waiting = slices.Delete(l.waiting, 0, n)
	return true
}

func (l *List) show(g *Segment, to schema.Extent) {
	g.makeVisible(to)
	l.offsets.HighWatermark = max(l.offsets.HighWatermark, to.Next)
}

// MarkSynced records that the offsets in [from, to) are on disk. That counts only if all earlier ones are.
func (l *List) MarkSynced(from, to int64) {
	if l.offsets.SyncedBelow >= from {
		l.offsets.SyncedBelow = max(l.offsets.SyncedBelow, to)
	}
}

// MoveStart advances the log start offset, which must not exceed the high watermark. It must not even assign to the
// field unless the offset advances: only in that case does the owner hold all the locks under which Start is called.
func (l *List) MoveStart(offset int64) {
	if offset > l.offsets.Start {
		l.offsets.Start = offset
	}
}

// DropOldest removes the first n segments, which must be wholly visible, and returns them. It advances
// the log start offset past them.
func (l *List) DropOldest(n int) []Segment {
	if n == 0 {
		return nil
	}
	old := slices.Clone(l.segments[:n])
	l.segments = slices.Delete(l.segments, 0, n)
	first := l.offsets.Next
	if len(l.segments) > 0 {
		first = l.segments[0].Base
	}
	l.MoveStart(first)
	l.MarkSynced(0, first) // dropped records no longer need to be synced
	return old
}

// Replace puts rewritten segments, which the metadata already describes, in the place of a group for
// which Snapshot.CanReplace is true. If they leave out the log's first records, the log start offset advances.
func (l *List) Replace(group []Segment, with ...Segment) {
	at := IndexFor(l.segments, group[0].Base)
	l.segments = slices.Replace(l.segments, at, at+len(group), with...)
	for i := range with {
		g := &l.segments[at+i]
		g.UnsavedIndex = nil
		g.Sealed, g.InMetadata = true, true
		g.makeVisible(g.Extent)
	}
	l.MoveStart(l.segments[0].Base)
	l.renumber()
	l.cursors = nil // they may point to the old segments
}

// Locate finds the batch that contains an offset, or else the first one after it, as far as that is
// possible without reading a file.
func (l *List) Locate(offset int64) (Position, error) {
	if offset < l.offsets.Start || offset > l.offsets.HighWatermark {
		return Position{}, backend.ErrOffsetOutOfRange
	}
	last := l.last()
	if last == nil {
		return Position{Exact: true}, nil
	}
	if offset == l.offsets.HighWatermark {
		if last.Next == offset {
			l.CachePosition(last.File, offset, last.Size)
		}
		return Position{Exact: true}, nil
	}
	i := IndexFor(l.segments, offset)
	if offset >= l.segments[i].Next {
		i++ // the offset is in a gap after the segment
	}
	if i == len(l.segments) || l.segments[i].VisibleSize == 0 {
		return Position{Exact: true}, nil
	}
	at := Position{Segment: l.segments[i]}
	at.Exact = offset <= at.Base
	at.LaterBytes = last.logPosition + last.VisibleSize - (at.logPosition + at.VisibleSize)
	if pos, ok := l.cursors.find(at.File, offset); ok && pos < at.VisibleSize {
		at.Pos, at.Exact = pos, true
	}
	return at, nil
}

// CachePosition remembers where a consumer will continue, so that its next Locate is exact.
func (l *List) CachePosition(f *File, offset, pos int64) {
	if l.cursors == nil {
		l.cursors = new(cursors)
	}
	l.cursors.add(cursor{f, offset, pos})
}

// Checkpoint returns up to where the log is known to be valid, which is never more than consumers see.
// synced says that all of that is on disk. It also returns the segments that have something to save.
func (l *List) Checkpoint(synced bool) (c schema.Checkpoint, unsaved []Segment) {
	c = schema.Checkpoint{
		Start: l.offsets.Start, Next: l.offsets.HighWatermark, Active: -1, MaxTime: -1,
		Durable: l.offsets.SyncedBelow, Synced: synced,
	}
	if g := l.last(); g != nil && !g.Sealed {
		c.Active = g.Base
		c.Size = g.VisibleSize
		c.MaxTime = g.VisibleMaxTime
		c.Created = g.Created
	}
	// Recovery assumes that a sealed segment is entirely on disk if it begins below c.Durable, and
	// does not check it. So if c.Durable falls inside a sealed segment, lower it to the segment's
	// base offset. Recovery then checks the segment.
	if g := l.around(c.Durable); g != nil && g.Sealed && g.Holds(c.Durable) {
		c.Durable = g.Base
	}
	for i := range l.segments {
		if !l.segments[i].InMetadata {
			unsaved = append(unsaved, l.segments[i])
		}
	}
	return c, unsaved
}

// Saved records that the metadata has the segments that the last Checkpoint has returned. Appends may
// have added index entries since, or sealed one.
func (l *List) Saved(copies []Segment) {
	for _, saved := range copies {
		if g := l.around(saved.Base); g != nil && g.File == saved.File {
			g.UnsavedIndex = append([]schema.IndexEntry(nil), g.UnsavedIndex[len(saved.UnsavedIndex):]...)
			g.InMetadata = saved.Sealed
		}
	}
}

// around returns the segment that IndexFor chooses, or nil if there is none.
func (l *List) around(offset int64) *Segment {
	if len(l.segments) == 0 {
		return nil
	}
	return &l.segments[IndexFor(l.segments, offset)]
}
