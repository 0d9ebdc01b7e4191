// Package fair orders the requests that wait for a limited number of bytes, so that small ones pass large
// ones and nobody starves.
//
// Requests fall into size classes, one for each power of two. They are served in the order of their arrival, except
// that a smaller class may overtake a larger one. Each class has an allowance: once that many of its bytes have
// overtaken a waiting request, the class waits behind that request too. With an allowance of 1 MiB, a large request is
// overtaken by about 1,024 requests of 1 KiB, and by about 16 of 64 KiB.
//
// So a request waits for those that it found in the queue, and for a bounded number of bytes more, however many
// callers there are. And because each class has its own allowance, a crowd of medium requests does not use up that of
// the small ones.
//
// The rejected alternative is an equal rate for each caller. A request that is ten times as large as the others
// then waits for ten requests of every caller, even if its own caller is otherwise idle.
package fair

import (
	"math/bits"
	"slices"
	"sort"
)

// classes is the number of size classes. The last has all requests of 1 GiB or more.
const classes = 32

func classOf(size int64) int {
	return min(bits.Len64(uint64(size)), classes-1) // #nosec G115 -- a size
}

// Place is a request's position in one queue. A request that is served in parts waits for each with the same
// Place, so that it does not start again behind those that have arrived since.
type Place struct {
	class int

	// arrival and passed are the queue's counters at the time when the request arrived. The queue's passed minus this
	// one is thus how many bytes of each class have overtaken waiters since then.
	arrival uint64
	passed  [classes]int64
}

// waiter is a request, or a part of it, in a queue.
type waiter struct {
	*Place
	size    int64
	granted chan struct{}
}

// queue decides which waiter is next. Its owner decides whether there is room for that waiter, and guards the queue
// with a lock.
type queue struct {
	allowance int64

	waiting  int
	arrivals uint64
	byClass  [classes][]*waiter // each in the order of arrival
	passed   [classes]int64     // the bytes of each class that have overtaken a waiter
}

// place returns the place of a new request whose parts have size bytes together.
func (q *queue) place(size int64) *Place {
	q.arrivals++
	return &Place{class: classOf(size), arrival: q.arrivals, passed: q.passed}
}

func (q *queue) add(p *Place, size int64) *waiter {
	w := &waiter{Place: p, size: size, granted: make(chan struct{})}
	q.byClass[p.class] = slices.Insert(q.byClass[p.class], q.index(p), w)
	q.waiting++
	return w
}

// remove reports whether w was still waiting.
func (q *queue) remove(w *waiter) bool {
	peers, i := q.byClass[w.class], q.index(w.Place)
	if i == len(peers) || peers[i] != w {
		return false
	}
	q.byClass[w.class] = slices.Delete(peers, i, i+1)
	q.waiting--
	return true
}

// index returns how many waiters of its class have arrived before a place.
func (q *queue) index(p *Place) int {
	peers := q.byClass[p.class]
	return sort.Search(len(peers), func(i int) bool { return peers[i].arrival >= p.arrival })
}

// serve grants the waiters in turn, for as long as take has room for the next.
func (q *queue) serve(take func(size int64) bool) {
	for q.waiting > 0 {
		oldest := q.oldest()
		next := q.next(oldest)
		if !take(next.size) {
			return
		}
		if next != oldest {
			q.passed[next.class] += next.size
		}
		q.remove(next)
		close(next.granted)
	}
}

// serveAtOnce reports whether a new request need not wait: it would be next, and take has room for it.
func (q *queue) serveAtOnce(size int64, take func(size int64) bool) bool {
	if q.waiting == 0 {
		return take(size)
	}
	class := classOf(size)
	if len(q.byClass[class]) > 0 || !q.mayPass(class, q.oldest()) || !take(size) {
		return false
	}
	q.passed[class] += size
	return true
}

func (q *queue) oldest() (oldest *waiter) {
	for _, peers := range &q.byClass {
		if len(peers) > 0 && (oldest == nil || peers[0].arrival < oldest.arrival) {
			oldest = peers[0]
		}
	}
	return oldest
}

func (q *queue) next(oldest *waiter) *waiter {
	for class, peers := range &q.byClass {
		if len(peers) > 0 && q.mayPass(class, oldest) {
			return peers[0]
		}
	}
	return oldest
}

// mayPass reports whether a class may go before the oldest waiter. It is enough to check the allowance against that
// waiter, because no later one can have been overtaken by more bytes.
func (q *queue) mayPass(class int, oldest *waiter) bool {
	return class < oldest.class && q.passed[class]-oldest.passed[class] < q.allowance
}
