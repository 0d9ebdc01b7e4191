package fair

import (
	"context"
	"sync"
	"time"
)

// Options are the constants of a Gate.
type Options struct {
	// Allowance is how many bytes of each size class may overtake a waiting request.
	Allowance int64
	// Headroom is how far the size classes below a sixteenth of its size may exceed the limit. Without it, a large
	// request would take whatever becomes free, and a series of small ones would wait once for each.
	Headroom int64
	// Lapse is how long a ticket counts before Use. A holder that is slow for reasons of its own keeps the
	// others waiting no longer than that.
	Lapse time.Duration
	// Extend, if set, reports whether a ticket must count for another Lapse. It must not block.
	Extend func() bool
}

// Gate admits a request while less than its limit is in use, so one of any size can enter. It also admits one
// of up to a sixteenth of the limit if only larger size classes have entered, however far those exceed the limit.
type Gate struct {
	opts Options

	mu    sync.Mutex
	limit int64
	used  [classes]int64
	queue queue
}

// Ticket is a request's share of a Gate. A nil Ticket has none.
type Ticket struct {
	gate *Gate
	size int64

	// The gate's lock guards these.
	counted int64
	lapse   *time.Timer // nil after Use or Leave
}

// NewGate returns a gate with a limit in bytes.
func NewGate(limit int64, opts Options) *Gate {
	return &Gate{opts: opts, limit: limit, queue: queue{allowance: opts.Allowance}}
}

// SetLimit changes the limit, which may be negative. It revokes no ticket.
func (g *Gate) SetLimit(limit int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit = limit
	g.queue.serve(g.take)
}

// TryEnter returns a ticket, or nil if Enter would wait.
func (g *Gate) TryEnter(size int64) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.queue.serveAtOnce(size, g.take) {
		return nil
	}
	return g.ticket(size)
}

// TryPass is TryEnter for a ticket that does not count before Use.
func (g *Gate) TryPass(size int64) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.queue.serveAtOnce(size, g.fits) {
		return nil
	}
	return &Ticket{gate: g, size: size}
}

// Place returns the place of a new request whose parts have size bytes together.
func (g *Gate) Place(size int64) *Place {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.queue.place(size)
}

// Enter waits for a ticket. After an error, the caller holds nothing.
func (g *Gate) Enter(ctx context.Context, place *Place, size int64) (*Ticket, error) {
	w := g.enqueue(place, size)
	select {
	case <-w.granted:
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.queue.remove(w) {
		g.queue.serve(g.take)
		return nil, ctx.Err()
	}
	return g.ticket(size), nil
}

func (g *Gate) enqueue(place *Place, size int64) *waiter {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.queue.add(place, size)
	g.queue.serve(g.take)
	return w
}

// fits reports whether a request may enter when its turn has come; mu is held.
func (g *Gate) fits(size int64) bool {
	class, firstLarge := classOf(size), classOf(g.opts.Headroom/16)
	small, large := sum(g.used[:firstLarge]), sum(g.used[firstLarge:])
	switch {
	case size <= g.limit/16 && sum(g.used[:class+1]) == 0:
		return true
	case class < firstLarge: // large requests beyond the limit do not take the headroom
		return small+min(large, max(g.limit, 0)) < g.limit+g.opts.Headroom
	}
	return small+large < g.limit
}

func sum(bytes []int64) (total int64) {
	for _, n := range bytes {
		total += n
	}
	return total
}

// take counts a request if it fits; mu is held.
func (g *Gate) take(size int64) bool {
	if !g.fits(size) {
		return false
	}
	g.used[classOf(size)] += size
	return true
}

// ticket returns the ticket for bytes that have been taken; mu is held.
func (g *Gate) ticket(size int64) *Ticket {
	t := &Ticket{gate: g, size: size, counted: size}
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
	return t
}

// count sets what a ticket counts from now on; mu is held.
func (g *Gate) count(t *Ticket, bytes int64) {
	if t.lapse != nil {
		t.lapse.Stop()
		t.lapse = nil
	}
	g.used[classOf(t.size)] += bytes - t.counted
	t.counted = bytes
	g.queue.serve(g.take)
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
