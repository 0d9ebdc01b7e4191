package server

import (
	"container/heap"
	"container/list"
	"net/netip"
)

// silent holds a listener's connections that have not sent a request, or not authenticated, yet. They are the only
// ones that can be evicted at a limit on connections. It finds both candidates quickly: the oldest connection,
// and the address that has the most. "Eviction" in doc.go has the rules. The server's mu guards it.
type silent struct {
	all   *list.List // oldest first
	of    map[netip.Addr]*crowd
	sized crowds // the same crowds, largest first
}

// crowd holds the silent connections of one address, oldest first.
type crowd struct {
	*list.List
	at int // index in crowds
}

// crowds implements heap.Interface.
type crowds []*crowd

func (c crowds) Len() int           { return len(c) }
func (c crowds) Less(i, j int) bool { return c[i].List.Len() > c[j].List.Len() }

func (c crowds) Swap(i, j int) {
	c[i], c[j] = c[j], c[i]
	c[i].at, c[j].at = i, j
}

// Push implements heap.Interface.
func (c *crowds) Push(x any) {
	added := x.(*crowd)
	added.at = len(*c)
	*c = append(*c, added)
}

// Pop implements heap.Interface.
func (c *crowds) Pop() any {
	last := len(*c) - 1
	x := (*c)[last]
	(*c)[last] = nil
	*c = (*c)[:last]
	return x
}

// place is a connection's position in both lists.
type place struct{ all, crowd *list.Element }

func newSilent() silent { return silent{all: list.New(), of: map[netip.Addr]*crowd{}} }

func (s *silent) add(c *conn) {
	of := s.of[c.from]
	if of == nil {
		of = &crowd{List: list.New()}
		s.of[c.from] = of
		heap.Push(&s.sized, of)
	}
	c.silent = &place{s.all.PushBack(c), of.PushBack(c)}
	heap.Fix(&s.sized, of.at)
}

// remove removes a connection, if it is present.
func (s *silent) remove(c *conn) {
	if c.silent == nil {
		return
	}
	of := s.of[c.from]
	s.all.Remove(c.silent.all)
	of.Remove(c.silent.crowd)
	if of.Len() > 0 {
		heap.Fix(&s.sized, of.at)
	} else {
		heap.Remove(&s.sized, of.at)
		delete(s.of, c.from)
	}
	c.silent = nil
}

// count returns an address's number of silent connections.
func (s *silent) count(from netip.Addr) int {
	if of := s.of[from]; of != nil {
		return of.Len()
	}
	return 0
}

// most returns the size of the largest crowd.
func (s *silent) most() int {
	if len(s.sized) == 0 {
		return 0
	}
	return s.sized[0].Len()
}

// longest returns the oldest silent connection if it is old enough to evict, or nil.
func (s *silent) longest() *conn {
	first := s.all.Front()
	if first == nil {
		return nil
	}
	if c := first.Value.(*conn); c.age() > displaceAfter {
		return c
	}
	return nil
}

// overdueOf returns an address's oldest silent connection if first_request_timeout has passed for it, or nil. Its
// eviction must make room on the listener of the new connection, so it is on that listener if that is full.
func (s *Server) overdueOf(from netip.Addr, target *listener) (oldest *conn) {
	for _, l := range s.listeners {
		of := l.silent.of[from]
		if of == nil || l != target && target.full() {
			continue
		}
		if c := of.Front().Value.(*conn); c.firstRequestDue() && (oldest == nil || c.opened.Before(oldest.opened)) {
			oldest = c
		}
	}
	return oldest
}

// evictionCandidate returns the listener's connection to evict for a new one from an address, or
// nil. Large crowds are evicted sooner, so that a few addresses cannot lock out others by
// filling all slots with connections younger than displaceAfter.
func (l *listener) evictionCandidate(from netip.Addr) *conn {
	if c := l.silent.longest(); c != nil {
		return c
	}
	if l.silent.most() < max(leastCrowd, 2*l.silent.count(from)) {
		return nil
	}
	return l.silent.sized[0].Front().Value.(*conn)
}

// evictionCandidate is listener.evictionCandidate across all listeners.
func (s *Server) evictionCandidate(from netip.Addr) (evicted *conn) {
	for _, l := range s.listeners {
		if c := l.silent.longest(); c != nil && (evicted == nil || c.opened.Before(evicted.opened)) {
			evicted = c
		}
	}
	if evicted != nil {
		return evicted
	}
	largest := s.listeners[0]
	for _, l := range s.listeners {
		if l.silent.most() > largest.silent.most() {
			largest = l
		}
	}
	return largest.evictionCandidate(from)
}
