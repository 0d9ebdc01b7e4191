// Package workmem bounds the memory of concurrent tasks that may learn only as they go how much they need.
//
// A semaphore cannot do that. Each task would get a part of its memory, and then wait for the parts that the
// others hold. It would also let the tasks of one slow topic take everything. A [Pool] has two rules instead.
//
// One task at a time may overdraw the pool, by any amount. So some task can always finish and free its memory, and the
// total stays below the pool's size plus the need of one task.
//
// Tasks have a key, such as their topic, and no key may crowd out the others. A key that holds memory gets some for a
// further task only if a multiple of what it holds stays free (see Options.FreeRatio). A task has begun if it holds
// memory. Among the waiting tasks of one key, those that have begun go first, and otherwise the order is that of
// arrival. The keys take turns.
//
// The rejected alternative is to reserve the worst case in advance. That is a hundred times the usual need, so only a
// few tasks could run at once.
//
// core/guard/README.md lists the pools, among the other bounds on memory.
package workmem

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// Options are the constants of a Pool.
type Options struct {
	// Size is in bytes.
	Size int64
	// FreeRatio is how many bytes a key leaves free for each that it holds, when it begins a task. With 2, one key
	// begins tasks until it holds a third of the pool.
	FreeRatio int64
	// Parent, unless nil, is a larger budget that is charged for everything but the overdraft.
	Parent Parent
}

// Parent is a budget for which a Pool never waits.
type Parent interface {
	TryAcquire(n int64) bool
	Release(n int64)
}

// growthFactor relaxes Options.FreeRatio for a task that has begun: it has to leave only a quarter as much free, so that
// it can usually grow without a wait.
const growthFactor = 4

// Pool is memory that tasks share. It is safe for concurrent use.
type Pool[K comparable] struct {
	opts Options

	mu        sync.Mutex
	used      int64       // without the overdraft
	usedBy    map[K]int64 // the same by key
	overdrawn *Claim[K]   // nil if there is no overdraft
	waiting   map[K][]*waiter[K]
	turns     []K // the keys of waiting; the one that was served last is at the end
	arrivals  uint64
}

// waiter is a claim that waits for more bytes.
type waiter[K comparable] struct {
	claim   *Claim[K]
	bytes   int64
	granted chan struct{}
}

// New returns an empty pool.
func New[K comparable](opts Options) *Pool[K] {
	return &Pool[K]{opts: opts, usedBy: map[K]int64{}, waiting: map[K][]*waiter[K]{}}
}

// Claim returns the empty claim of a new task.
func (p *Pool[K]) Claim() *Claim[K] { return &Claim[K]{pool: p} }

// Take waits for a claim of n bytes.
func (p *Pool[K]) Take(ctx context.Context, key K, n int64) (*Claim[K], error) {
	c := p.Claim()
	if _, err := c.Grow(ctx, key, n); err != nil {
		return nil, err
	}
	return c, nil
}

// Contended reports whether any task is waiting.
func (p *Pool[K]) Contended() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.turns) > 0
}

// The methods below need mu.

// assign gives a claim its key, and its place in the order of arrival if it has none.
func (p *Pool[K]) assign(c *Claim[K], key K) {
	if c.arrival == 0 {
		p.arrivals++
		c.arrival = p.arrivals
	}
	if c.key == key || c.counted == 0 {
		c.key = key
		return
	}
	moved := c.counted
	p.count(c, -moved)
	c.key = key
	p.count(c, moved)
	p.serve()
}

// count adds to a claim's part of the pool.
func (p *Pool[K]) count(c *Claim[K], n int64) {
	c.counted += n
	p.used += n
	p.usedBy[c.key] += n
	if p.usedBy[c.key] == 0 {
		delete(p.usedBy, c.key)
	}
}

// grant gives a claim n bytes of the pool, if its key may have them.
func (p *Pool[K]) grant(c *Claim[K], n int64) bool {
	// keepFree is what has to stay free afterwards. It depends on what the key's other tasks hold.
	keepFree := (p.usedBy[c.key] - c.counted) * p.opts.FreeRatio
	if c.Held() > 0 {
		keepFree /= growthFactor
	}
	if p.used+n+keepFree > p.opts.Size {
		return false
	}
	if p.opts.Parent != nil && !p.opts.Parent.TryAcquire(n) {
		return false
	}
	p.count(c, n)
	return true
}

// overdraw gives a claim n bytes beyond the pool's size, unless another claim has an overdraft. It also refuses a task
// that has not begun while other tasks of its key hold memory. That task can wait for them to finish, which leaves the
// overdraft to the tasks that need it.
func (p *Pool[K]) overdraw(c *Claim[K], n int64) bool {
	if p.overdrawn != nil && p.overdrawn != c {
		return false
	}
	if c.Held() == 0 && p.usedBy[c.key] > 0 {
		return false
	}
	p.overdrawn = c
	c.overdraft += n
	return true
}

// position returns how many waiters of its key come before a claim.
func (p *Pool[K]) position(c *Claim[K]) int {
	if c == p.overdrawn { // the others may be waiting for it
		return 0
	}
	i, _ := slices.BinarySearchFunc(p.waiting[c.key], c, func(w *waiter[K], c *Claim[K]) int {
		begunFirst := cmp.Compare(min(c.Held(), 1), min(w.claim.Held(), 1))
		return cmp.Or(begunFirst, cmp.Compare(w.claim.arrival, c.arrival))
	})
	return i
}

func (p *Pool[K]) enqueue(c *Claim[K], n int64) *waiter[K] {
	if len(p.waiting[c.key]) == 0 {
		p.turns = append(p.turns, c.key)
	}
	w := &waiter[K]{claim: c, bytes: n, granted: make(chan struct{})}
	p.waiting[c.key] = slices.Insert(p.waiting[c.key], p.position(c), w)
	return w
}

// dequeue removes a waiter, and ends the turn of its key. It reports whether the waiter was still waiting.
func (p *Pool[K]) dequeue(w *waiter[K]) bool {
	key := w.claim.key
	i := slices.Index(p.waiting[key], w)
	if i < 0 {
		return false
	}
	p.waiting[key] = slices.Delete(p.waiting[key], i, i+1)
	turn := slices.Index(p.turns, key)
	p.turns = slices.Delete(p.turns, turn, turn+1)
	if len(p.waiting[key]) > 0 {
		p.turns = append(p.turns, key)
	} else {
		delete(p.waiting, key)
	}
	return true
}

// serve wakes the waiters that can have their memory now.
func (p *Pool[K]) serve() {
	for turn := 0; turn < len(p.turns); {
		w := p.waiting[p.turns[turn]][0]
		if p.grant(w.claim, w.bytes) || p.overdraw(w.claim, w.bytes) {
			p.dequeue(w)
			close(w.granted)
		} else {
			turn++
		}
	}
}
