package cleaner

import (
	"iter"
	"sort"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// stretchBytes is the size of a stretch's records, and about that of one poll.
const stretchBytes = 1 << 20

// stretch is a range of offsets.
type stretch struct{ first, next int64 }

// stretches lets a pass skip most of its second read of the dirty records. That matters because reading
// limits how many updates compaction keeps up with.
//
// While a pass indexes the dirty records, it divides them into stretches of about stretchBytes. If a stretch
// turns out to hold no key's latest record, all its records are superseded or aborted, so the pass hides it
// without reading it again. In a busy topic, that holds for most stretches.
//
// Invariant: every offset of a stretch is that of an indexed record which has a key or is aborted.
type stretches struct {
	full  []stretch // those that have reached stretchBytes
	last  stretch   // the one that is still growing
	bytes int64     // the size of the records in last
}

// add notes a record that has been indexed. Offsets must ascend.
func (s *stretches) add(r Record) {
	// A record without a key is never superseded, so unless it is aborted, it cannot be part of a stretch.
	if r.Key == nil && r.Outcome != compaction.Aborted {
		return
	}
	// After a gap, the growing stretch is given up, and a new one begins.
	if r.Offset != s.last.next {
		s.last.first, s.bytes = r.Offset, 0
	}
	s.last.next = r.Offset + 1
	s.bytes += r.Size
	if s.bytes >= stretchBytes {
		s.full = append(s.full, s.last)
		s.last.first, s.bytes = s.last.next, 0
	}
}

// without returns the full stretches that contain none of the offsets, in order. It joins adjacent stretches.
func (s *stretches) without(offsets iter.Seq[int64]) (left []stretch) {
	has := make([]bool, len(s.full))
	for offset := range offsets {
		i := sort.Search(len(s.full), func(i int) bool { return s.full[i].next > offset })
		if i < len(s.full) && s.full[i].first <= offset {
			has[i] = true
		}
	}
	for i, one := range s.full {
		switch last := len(left) - 1; {
		case has[i]:
		case last >= 0 && left[last].next == one.first:
			left[last].next = one.next
		default:
			left = append(left, one)
		}
	}
	return left
}
