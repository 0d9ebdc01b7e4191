// Package gaps tracks the offsets of a partition that readers skip. Consumers pass them
// like offsets that compaction has removed. The package does no I/O.
//
// The offsets in this package are Iggy's, which [message.Position] stands for. There are two kinds of gaps:
//
//   - Missing offsets have no message that the server can return. They are kept in memory only, because a
//     reader can find them again.
//   - Discarded offsets hold an unacknowledged part of a batch that was then sent again as a whole. They
//     look like any other message, and native clients see them, so the caller has to store them.
//
// A Set also keeps salvaged messages. Those are messages that the server does not return for a poll at their
// own offset, and that a reader has obtained in another way.
package gaps

import (
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

const (
	// maxMissing is the number of missing ranges that a Set remembers. Readers find the
	// others again.
	maxMissing = 256
	// maxSalvaged and maxSalvagedBytes limit the number and the size of the salvaged
	// messages that a Set keeps. Readers salvage the others again.
	maxSalvaged      = 16
	maxSalvagedBytes = 1 << 20
)

// omissionLimit says how long responses must omit an offset before it counts as missing. The server has
// reported no error for such an offset, so its message may still appear.
//
// Between two tries, a consumer can be busy with other partitions. Apart has to be longer than that, or
// the count would begin again each time, and a slow consumer would never reach the third try.
var omissionLimit = Limit{Tries: 3, During: 2 * time.Second, Apart: time.Minute}

// Range is the positions from First up to, but excluding, Next.
type Range struct{ First, Next message.Position }

// Len returns the number of positions.
func (r Range) Len() int64 { return int64(r.Next - r.First) }

// Set is the gaps of one partition. The zero value is empty. It is safe for concurrent use.
type Set struct {
	mu sync.Mutex
	// The ranges of each list ascend and do not touch.
	missing, discarded []Range
	salvaged           map[message.Position]message.Message
	// omitted is the offset that a response has most recently omitted, and omissions counts how often.
	omitted   message.Position
	omissions Misses
}

// After returns the first offset from the given one that is in no gap, and where the
// next gap begins (math.MaxInt64 if there is none).
func (s *Set) After(offset message.Position) (readable, until message.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A range of one kind may begin where one of the other kind ends.
	for readable = -1; readable != offset; {
		readable = offset
		offset, until = skip(s.discarded, offset)
		next, begins := skip(s.missing, offset)
		offset, until = next, min(until, begins)
	}
	return offset, until
}

// skip returns the first offset from the given one that is in no range, and where the
// next range begins.
func skip(ranges []Range, offset message.Position) (outside, next message.Position) {
	first := sort.Search(len(ranges), func(i int) bool { return ranges[i].Next > offset })
	for _, r := range ranges[first:] {
		if r.First > offset {
			return offset, r.First
		}
		offset = r.Next
	}
	return offset, math.MaxInt64
}

// SkipBackward returns the start of the missing range that contains the offset before end.
// Without such a range it returns end.
func (s *Set) SkipBackward(end message.Position) message.Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.missing {
		if r.First < end && end <= r.Next {
			return r.First
		}
	}
	return end
}

// AddMissing adds missing offsets, and reports whether any of them is new.
func (s *Set) AddMissing(r Range) (added bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing, added = insert(s.missing, r)
	if len(s.missing) > maxMissing {
		// Forget the first range, or the last if the first is the new one. The reader that has added the
		// new range needs it to get past those offsets.
		oldest := 0
		if s.missing[0].Next > r.First {
			oldest = maxMissing
		}
		s.missing = slices.Delete(s.missing, oldest, oldest+1)
	}
	return added
}

// insert merges r into ranges, and reports whether that added an offset.
func insert(ranges []Range, r Range) (all []Range, added bool) {
	i := 0
	for i < len(ranges) && ranges[i].Next < r.First {
		i++
	}
	j := i
	for j < len(ranges) && ranges[j].First <= r.Next {
		j++
	}
	if j > i {
		if ranges[i].First <= r.First && r.Next <= ranges[i].Next {
			return ranges, false
		}
		r = Range{min(r.First, ranges[i].First), max(r.Next, ranges[j-1].Next)}
	}
	return slices.Replace(ranges, i, j, r), true
}

// Reset forgets missing offsets and salvaged messages. Discarded offsets stay.
func (s *Set) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing, s.salvaged = nil, nil
}

// Omitted records that a response omitted an offset without an error. It reports whether
// that has lasted long enough to skip the offset.
func (s *Set) Omitted(offset message.Position, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.omitted != offset {
		s.omitted, s.omissions = offset, Misses{}
	}
	if !s.omissions.Add(now, omissionLimit) {
		return false
	}
	s.omissions = Misses{}
	return true
}

// Discard adds discarded ranges, and forgets those that end before logStart. It must not forget any others.
// Compaction skips discarded records, and so never hides them. If one became visible again, it could bring back
// a key that has been deleted since.
func (s *Set) Discard(logStart message.Position, ranges ...Range) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.discarded = slices.DeleteFunc(s.discarded, func(r Range) bool { return r.Next <= logStart })
	for _, r := range ranges {
		s.discarded, _ = insert(s.discarded, r)
	}
}

// Discarded returns a copy of the discarded ranges.
func (s *Set) Discarded() []Range {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.discarded)
}

// Truncate removes the discarded offsets from end on, because other records will get
// them. It reports whether there were any.
func (s *Set) Truncate(end message.Position) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed = ReachPast(s.discarded, end)
	s.discarded = slices.DeleteFunc(s.discarded, func(r Range) bool { return r.First >= end })
	if n := len(s.discarded); n > 0 {
		s.discarded[n-1].Next = min(s.discarded[n-1].Next, end)
	}
	return changed
}

// ReachPast reports whether ascending ranges have an offset at or after end.
func ReachPast(ranges []Range, end message.Position) bool {
	return len(ranges) > 0 && ranges[len(ranges)-1].Next > end
}

// KeepSalvaged keeps a message that polls by offset reject, unless it is too large.
func (s *Set) KeepSalvaged(m message.Message) {
	if message.Size(&m) > maxSalvagedBytes {
		return
	}
	// Copy it, so that it does not keep the whole response in memory.
	m.Payload = append([]byte(nil), m.Payload...)
	m.UserHeaders = append([]byte(nil), m.UserHeaders...)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.salvaged == nil {
		s.salvaged = map[message.Position]message.Message{}
	}
	for offset := range s.salvaged {
		if len(s.salvaged) < maxSalvaged {
			break
		}
		delete(s.salvaged, offset)
	}
	s.salvaged[message.PositionOf(&m)] = m
}

// FirstSalvaged returns the first salvaged message in a range.
func (s *Set) FirstSalvaged(r Range) (m message.Message, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for offset := range s.salvaged {
		if offset >= r.First && offset < r.Next {
			m, ok = s.salvaged[offset], true
			r.Next = offset // from now on, only an earlier message matches
		}
	}
	return m, ok
}
