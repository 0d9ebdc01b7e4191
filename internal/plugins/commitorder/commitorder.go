// Package commitorder keeps a connection's offset commits in order while they pass through one plugin together.
//
// A consumer may commit each record without waiting. If each commit waited for its own sync, the consumer's heartbeats
// would queue behind them until its session expired. So the next commit begins as soon as the store has queued the
// previous one, whichever plugins it has passed. Most plugins were written for one call at a time, and cannot tell.
//
// # Invariants
//
//   - A commit enters the plugin only after the previous one has reached the store, or has ended. The server ensures that.
//   - The plugin gets the result of a commit only after the store has synced it, and after the previous commit has left
//     the plugin. So a plugin that copies stored offsets elsewhere does that in order.
//   - A decorator may write more than once for a commit, to retry it or to split it. Such a write can overwrite
//     the later commits that are in flight. Those are therefore written again, one at a time, before they are acknowledged.
//
// # Why a wait can time out
//
// Say that a plugin holds a lock while it passes a commit on, releases it, and takes it again before it returns. The second
// commit may get the lock in between, and then waits for the first one, which waits for the lock. The second commit fails
// after stallTimeout, with an error that clients retry, and the plugin then gets one commit at a time for serialPeriod.
//
// # Why not return to the plugin before the sync?
//
// The plugin would then have one call at a time, and the dispatcher could wait for the sync. But the plugin would take
// an offset for stored that a crash can still lose, and would never see the store's errors.
package commitorder

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/requests"
)

const (
	// stallTimeout is how long a commit that has its result may stay in the plugin before the next one stops waiting.
	stallTimeout = 5 * time.Second
	// serialPeriod is how long a plugin gets one commit of a connection at a time after such a stall.
	serialPeriod = time.Minute
)

var errStalled = fmt.Errorf("%w: a plugin has not returned from the connection's previous commit within %v", backend.ErrUnavailable, stallTimeout)

// Order orders the commits in one middleware or decorator. The zero value is ready for concurrent use.
type Order struct {
	mu          sync.Mutex
	last        map[requests.Connection]*place // only for connections with a commit in flight
	serialUntil time.Time
}

// place is the position of a commit among those of its connection.
type place struct {
	resumed chan struct{} // closed once the plugin has the commit's result
	left    chan struct{} // closed once the commit and all before it have left the plugin
	// rewrite is shared by the commits that are in flight together. It is set when one of them writes a second time.
	rewrite *atomic.Bool
}

// Enter begins a commit, before the plugin gets it. The caller must call Leave after the plugin has returned.
func (o *Order) Enter(ctx context.Context) *Commit {
	c := &Commit{order: o, connection: requests.ConnectionOf(ctx)}
	o.mu.Lock()
	last := o.last[c.connection]
	// Without this wait, a client that never pauses would pass the flag rewrite on to all its commits.
	waits := last != nil && (last.rewrite.Load() || time.Now().Before(o.serialUntil))
	o.mu.Unlock()
	if waits {
		<-last.left
	}
	return c
}

// join returns a new last place of a connection, and the place before it, which may be nil.
func (o *Order) join(connection requests.Connection) (own, before *place) {
	own = &place{resumed: make(chan struct{}), left: make(chan struct{})}
	o.mu.Lock()
	defer o.mu.Unlock()
	before = o.last[connection]
	if before != nil {
		own.rewrite = before.rewrite
	} else {
		own.rewrite = new(atomic.Bool)
	}
	if o.last == nil {
		o.last = map[requests.Connection]*place{}
	}
	o.last[connection] = own
	return own, before
}

func (o *Order) remove(connection requests.Connection, p *place) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last[connection] == p {
		delete(o.last, connection)
	}
	close(p.left)
}

// await waits until the commit at a place has left the plugin. The place may be nil.
func (o *Order) await(p *place) error {
	if p == nil {
		return nil
	}
	<-p.resumed
	timeout := time.NewTimer(stallTimeout)
	defer timeout.Stop()
	select {
	case <-p.left:
		return nil
	case <-timeout.C:
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.serialUntil = time.Now().Add(serialPeriod)
	return errStalled
}

// Commit is one call of the plugin. The plugin may pass it on from any goroutine, even after it has returned.
type Commit struct {
	order      *Order
	connection requests.Connection // 0 for the gateway's own commits, which have no order

	mu          sync.Mutex
	own, before *place // nil until the plugin passes the commit on
	queued      bool
	hasLeft     bool
}

// join gives the commit its place when the plugin first passes it on. With an earlier place, it could still need a lock
// of the plugin that a commit behind it holds. own is nil if the commit needs no order.
func (c *Commit) join() (own, before *place, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hasLeft || c.connection == 0 {
		return nil, nil, false
	}
	first = c.own == nil
	if first {
		c.own, c.before = c.order.join(c.connection)
	}
	return c.own, c.before, first
}

// Next runs the call of next that a middleware makes, and then waits until the middleware may have its result.
func (c *Commit) Next(next func() error) error {
	own, before, first := c.join()
	if !first {
		return next()
	}
	defer close(own.resumed)
	err := next()
	return cmp.Or(err, c.order.await(before))
}

// Write is Next for a decorator, which may write any number of times. write stores the offsets, and may run twice.
// queued lets the connection's next commit begin. Write calls it at most once for the commit, and never after Leave.
func (c *Commit) Write(ctx context.Context, queued func(), write func(context.Context) error) error {
	own, before, first := c.join()
	switch {
	case own == nil:
		return write(ctx)
	case !first:
		own.rewrite.Store(true)
		if err := c.order.await(before); err != nil {
			return err
		}
		return write(ctx)
	}
	defer close(own.resumed)
	err := write(backend.WithQueued(ctx, func() { c.notify(queued) }))
	err = cmp.Or(err, c.order.await(before))
	if err == nil && before != nil && own.rewrite.Load() {
		return write(ctx)
	}
	return err
}

func (c *Commit) notify(queued func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.queued && !c.hasLeft {
		c.queued = true
		queued()
	}
}

// Leave ends the commit.
func (c *Commit) Leave() {
	c.mu.Lock()
	c.hasLeft = true
	own, before := c.own, c.before
	c.mu.Unlock()
	if own == nil {
		return
	}
	if before != nil {
		<-before.left
	}
	c.order.remove(c.connection, own)
}
