package bounds

import (
	"cmp"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// maxPendingHoles is the number of holes that a partition remembers besides the accepted ones.
// Readers find the others again.
const maxPendingHoles = 64

// Hole is a run of messages that the server does not return.
type Hole = metastore.Hole

// Holes are the known holes of a log. It is safe for concurrent use.
//
// The disk may recover, so a hole is pending at first: consumers wait before it, and searches go
// around it. It is accepted when an operator gives its records up, or when they have expired.
type Holes struct {
	mu   sync.Mutex
	list []Hole // by position; never modified, so that All can return it
}

// All returns the holes in the order of their positions. The caller must not modify the list.
func (s *Holes) All() []Hole {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list
}

// First returns the first hole that meets a condition.
func (s *Holes) First(meets func(Hole) bool) (Hole, bool) {
	all := s.All()
	if i := slices.IndexFunc(all, meets); i >= 0 {
		return all[i], true
	}
	return Hole{}, false
}

// At returns the hole that includes a position.
func (s *Holes) At(at message.Position) (Hole, bool) {
	return s.First(func(h Hole) bool { return h.First <= at && at < h.Next })
}

// Pending returns the holes that are not accepted.
func (s *Holes) Pending() []Hole {
	return slices.DeleteFunc(slices.Clone(s.All()), func(h Hole) bool { return h.Accepted })
}

// Put adds h, and removes the pending holes that it overlaps. If h is pending and overlaps an accepted hole, Put
// ignores it, because it must have been found before that hole was accepted.
func (s *Holes) Put(h Hole) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = withHole(s.list, h)
}

// With returns the list that Put(h) would produce, without changing s.
func (s *Holes) With(h Hole) []Hole { return withHole(s.All(), h) }

// withHole returns list with h added, as Put describes. It does not modify list.
func withHole(list []Hole, h Hole) []Hole {
	overlaps := func(other Hole) bool { return other.First < h.Next && h.First < other.Next }
	if !h.Accepted && slices.ContainsFunc(list, func(other Hole) bool { return other.Accepted && overlaps(other) }) {
		return list
	}
	pending := 0
	list = slices.DeleteFunc(slices.Clone(list), func(other Hole) bool {
		if other.Accepted {
			return other == h
		}
		pending++
		return overlaps(other) || pending >= maxPendingHoles
	})
	list = append(list, h)
	slices.SortStableFunc(list, func(a, b Hole) int { return cmp.Compare(a.First, b.First) })
	return list
}

// Remove removes the holes that meet a condition.
func (s *Holes) Remove(meets func(Hole) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(slices.Clone(s.list), meets)
}

// truncate limits the accepted holes to the positions before end, and forgets the others.
func (s *Holes) truncate(end message.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(slices.Clone(s.list), func(h Hole) bool { return !h.Accepted || h.First >= end })
	for i := range s.list {
		s.list[i].Next = min(s.list[i].Next, end)
	}
}
