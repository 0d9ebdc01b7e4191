// Package fair limits the bytes that are in progress, and makes those wait who ask for the most.
//
// The order approximates fair queuing: callers enter as they would finish if all who wait were served at the
// same rate. A small request therefore passes large ones, and a large one is never starved. A caller needs
// no identity, provided that it waits with one request at a time, as a connection does.
package fair

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"
)

// Options are the constants of a Gate.
type Options struct {
	// Headroom is how far requests of up to a sixteenth of its size may exceed the limit. Without it, a large
	// request would take whatever becomes free, and a series of small ones would wait once for each.
	Headroom int64
	// Lapse is how long a ticket counts before Use. A holder that is slow for reasons of its own keeps the
	// others waiting no longer than that.
	Lapse time.Duration
	// Extend, if set, reports whether a ticket must count for another Lapse. It must not block.
	Extend func() bool
}

// Gate admits a request while less than its limit is in use, so one of any size can enter.
type Gate struct {
	opts Options

	mu          sync.Mutex
	limit, used int64
	served      int64     // what a caller would have got that had always been waiting
	queue       []*Ticket // in the order of their turns
}

// Ticket is a request's share of a Gate. A nil Ticket has none.
type Ticket struct {
	gate    *Gate
	size    int64
	turn    int64         // the value of served at which it would finish
	granted chan struct{} // nil unless it has been queued

	// The gate's lock guards these.
	counted int64
	lapse   *time.Timer // nil after Use or Leave
}

// NewGate returns a gate with a limit in bytes.
func NewGate(limit int64, opts Options) *Gate { return &Gate{opts: opts, limit: limit} }

// SetLimit changes the limit, which may be negative. It revokes no ticket.
func (g *Gate) SetLimit(limit int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit = limit
	g.admit()
}

// TryEnter returns a ticket, or nil if Enter would wait.
func (g *Gate) TryEnter(size int64) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.place(size) > 0 || !g.fits(size) {
		return nil
	}
	t := &Ticket{gate: g, size: size, turn: g.served + size}
	g.grant(t)
	return t
}

// Enter waits for a ticket. After an error, the caller holds nothing.
func (g *Gate) Enter(ctx context.Context, size int64) (*Ticket, error) {
	t := g.enqueue(size)
	select {
	case <-t.granted:
		return t, nil
	case <-ctx.Done():
		g.withdraw(t)
		return nil, ctx.Err()
	}
}

func (g *Gate) enqueue(size int64) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &Ticket{gate: g, size: size, turn: g.served + size, granted: make(chan struct{})}
	g.queue = slices.Insert(g.queue, g.place(size), t)
	g.admit()
	return t
}

// withdraw takes a ticket from the queue, or gives it back if it has been granted meanwhile.
func (g *Gate) withdraw(t *Ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.queue = slices.DeleteFunc(g.queue, func(other *Ticket) bool { return other == t })
	g.count(t, 0)
}

// place returns how many of the queue precede a new request; mu is held.
func (g *Gate) place(size int64) int {
	return sort.Search(len(g.queue), func(i int) bool { return g.queue[i].turn > g.served+size })
}

// fits reports whether a request may enter when its turn has come; mu is held.
func (g *Gate) fits(size int64) bool {
	if size <= g.opts.Headroom/16 {
		return g.used < g.limit+g.opts.Headroom
	}
	return g.used < g.limit
}

// admit lets in those whose turn has come; mu is held.
func (g *Gate) admit() {
	for len(g.queue) > 0 && g.fits(g.queue[0].size) {
		t := g.queue[0]
		g.queue = g.queue[1:]
		g.grant(t)
		close(t.granted)
	}
}

// grant counts a ticket that is not in the queue; mu is held.
func (g *Gate) grant(t *Ticket) {
	// It advances by a share of the way, so that it passes no turn. A small request would wait for all of those.
	g.served += max((t.turn-g.served)/int64(len(g.queue)+1), 1)
	g.used += t.size
	t.counted = t.size
	t.lapse = time.AfterFunc(g.opts.Lapse, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		switch {
		case t.lapse == nil:
		case g.opts.Extend != nil && g.opts.Extend():
			t.lapse.Reset(g.opts.Lapse)
		default:
			g.count(t, 0)
		}
	})
}

// count sets what a ticket counts from now on; mu is held.
func (g *Gate) count(t *Ticket, size int64) {
	if t.lapse != nil {
		t.lapse.Stop()
		t.lapse = nil
	}
	g.used += size - t.counted
	t.counted = size
	g.admit()
}

// Use says that the bytes are now in progress. They count until Leave, even if the ticket had lapsed.
func (t *Ticket) Use() {
	if t == nil {
		return
	}
	t.gate.mu.Lock()
	defer t.gate.mu.Unlock()
	t.gate.count(t, t.size)
}

// Leave gives the ticket back. Further calls do nothing.
func (t *Ticket) Leave() {
	if t == nil {
		return
	}
	t.gate.mu.Lock()
	defer t.gate.mu.Unlock()
	t.gate.count(t, 0)
}
