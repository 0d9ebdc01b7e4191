package sizelimit

import (
	"cmp"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/internal/util/lists"
)

const (
	// minNewest and maxNewest bound the newest bytes that a partition always keeps. The first is a block of the
	// disk, and more than the markers after its last record. The second can be copied on a full disk.
	minNewest = 4 << 10
	maxNewest = 4 << 20
	// A piece of a large segment has up to 1/pieceDivisor of its partition.
	pieceDivisor = 8
	// A segment is tiny up to 1/tinyDivisor of the limit, and up to maxTiny. A copy takes several syncs, however
	// little it frees, so a tiny segment waits until its last record is due, and then goes as far as it may.
	tinyDivisor = 128
	maxTiny     = 1 << 20
)

// cutter chooses the records that are deleted before their retention ends.
type cutter struct {
	logs   []*log // those that are not spared
	limit  int64
	needed int64 // how much they have to lose
	small  int64

	// By topic: how much it may lose, and the number of its logs.
	surplus, partitions map[int]int64
}

// newCutter returns a cutter for logs that may keep room bytes together.
func newCutter(logs []*log, limit, room int64) *cutter {
	c := &cutter{logs: logs, limit: limit, needed: -room, surplus: map[int]int64{}, partitions: map[int]int64{}}
	sizes := map[int]int64{}
	for _, l := range logs {
		c.needed += l.lasting()
		c.partitions[l.ref.Topic]++
		sizes[l.ref.Topic] += l.live() - l.dirty() // superseded values do not make a topic large
	}
	c.small = fairShare(slices.Sorted(maps.Values(sizes)), room/2, limit/smallDivisor)
	for topic, size := range sizes {
		c.surplus[topic] = size - c.small
	}
	return c
}

// fairShare returns the largest size, up to most, that each topic can keep if all together may keep total.
func fairShare(ascending []int64, total, most int64) int64 {
	for i, size := range ascending {
		if share := total / int64(len(ascending)-i); size > share {
			return min(share, most)
		}
		total -= size
	}
	return most
}

// furthest returns the position after which a log keeps everything.
func (c *cutter) furthest(l *log) int64 {
	newest := min(max(c.small/2/c.partitions[l.ref.Topic], minNewest), maxNewest)
	return l.size - l.Unstable - max(newest, l.compacting)
}

// step is a segment, or a piece of a large one, without its obsolete records.
type step struct {
	log        *log
	begin, end int64
	written    int64 // when its last record was; never before the previous step's
	joined     bool  // it goes with the previous step, even if that was enough
}

// appendSteps adds the steps by which a log can be shortened.
func (c *cutter) appendSteps(steps []step, l *log) []step {
	last := step{end: l.Obsolete}
	furthest := c.furthest(l)
	var begin int64
	for _, g := range l.Segments {
		stride := g.Size
		if g.Size > min(c.limit/slackDivisor, l.live()/2) {
			stride = l.piece(c.limit)
		}
		isTiny := g.Size <= tiny(c.limit)
		if isTiny {
			g.First = g.Last
		}
		obsolete := max(l.Obsolete-begin, 0)
		for size := obsolete; size < g.Size; {
			joined := isTiny && size > obsolete
			size = min(max(size+stride, g.Head), g.Size)
			if begin+size > furthest {
				return steps
			}
			last = step{log: l, begin: last.end, end: begin + size, written: max(last.written, g.WrittenAt(size)), joined: joined}
			steps = append(steps, last)
		}
		begin += g.Size
	}
	return steps
}

// cutOldest takes the oldest steps that are allowed until they are enough, and returns their size.
func (c *cutter) cutOldest() (freed int64) {
	if c.needed <= 0 {
		return 0
	}
	var steps []step
	for _, l := range c.logs {
		steps = c.appendSteps(steps, l)
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.written, b.written) })
	surplus := maps.Clone(c.surplus)
	for _, s := range steps {
		l, size := s.log, s.end-s.begin
		isNext := s.begin == max(l.cut, l.Obsolete)
		if (freed < c.needed || s.joined) && isNext && size <= surplus[l.ref.Topic] {
			l.cut = s.end
			surplus[l.ref.Topic] -= size
			freed += size
		}
	}
	return freed
}

// fitCopies takes back the cuts inside segments for whose copies there is no room, and reports whether there
// are none. If that leaves nothing to delete, it cuts one log further, so that its copy fits.
func (c *cutter) fitCopies(logs []*log, scratch int64) bool {
	freed := lists.Sum(logs, (*log).dropped)
	var postponed []*log
	for _, l := range inOrderOfCopying(logs) {
		if l.copied() <= max(scratch+freed, 0) {
			freed += l.cut - l.dropped()
		} else {
			l.cut = l.dropped()
			postponed = append(postponed, l)
		}
	}
	if freed == 0 && c.needed > 0 {
		c.cutOneFurther(postponed, max(scratch, 0))
	}
	return len(postponed) == 0
}

// cutOneFurther leaves only so many bytes of the first segment, in the first log where the other rules allow that.
func (c *cutter) cutOneFurther(logs []*log, left int64) {
	for _, l := range logs {
		position := l.Segments[0].Size - left
		allowed := min(c.surplus[l.ref.Topic], c.needed+c.limit/slackDivisor)
		if !l.spared && position <= c.furthest(l) && position-l.Obsolete <= allowed {
			l.cut = position
			return
		}
	}
}

// inOrderOfCopying returns the logs that are cut. The smallest copy comes first, as each makes room for the next.
func inOrderOfCopying(logs []*log) []*log {
	cut := where(logs, func(l *log) bool { return l.cut > 0 })
	slices.SortStableFunc(cut, func(a, b *log) int { return cmp.Compare(a.copied(), b.copied()) })
	return cut
}

func cutsOf(logs []*log, limit int64) []Cut {
	return lists.Map(inOrderOfCopying(logs), func(l *log) Cut { return Cut{Ref: l.ref, Position: l.cut, Piece: max(l.piece(limit), tiny(limit))} })
}

// segmentAt returns the segment with the byte at a position, and where it begins. At the log's end, that is an empty one.
func (l *log) segmentAt(position int64) (begin int64, _ Segment) {
	for _, g := range l.Segments {
		if position < begin+g.Size {
			return begin, g
		}
		begin += g.Size
	}
	return begin, Segment{}
}

// dropped returns the size of the segments that the cut deletes whole.
func (l *log) dropped() int64 {
	begin, _ := l.segmentAt(l.cut)
	return begin
}

// copied returns how many bytes the cut has to copy.
func (l *log) copied() int64 {
	begin, g := l.segmentAt(l.cut)
	if begin == l.cut {
		return 0
	}
	return begin + g.Size - l.cut
}

func (l *log) piece(limit int64) int64 {
	return max(min(limit/segmentDivisor, l.live()/pieceDivisor), minNewest)
}

func tiny(limit int64) int64 { return min(limit/tinyDivisor, maxTiny) }
