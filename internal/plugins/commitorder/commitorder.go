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
// commit may get the lock in between, and then waits for the first one, which waits for the lock. From outside, that
// looks like a slow plugin. So the wait has a timeout, after which the commits in flight no longer wait for each other in
// the plugin. The plugin then gets one commit at a time for a period, which grows if the stalls repeat (see serialPeriod).
//
// Those commits are stored, so the plugin gets their true results. Only if a decorator also writes a second time do they
// fail, because that write may have replaced them.
//
// # Why not return to the plugin before the sync?
//
// The plugin would then have one call at a time, and the dispatcher could wait for the sync. But the plugin would take
// an offset for stored that a crash can still lose, and would never see the store's errors.
package commitorder

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/requests"
)

const (
	// stallTimeout is how long a commit that has its result may stay in the plugin before the next one stops waiting.
	// It is shorter than the default request and session timeouts of Kafka's Java client.
	stallTimeout = 20 * time.Second
	// lockTimeout replaces stallTimeout if the plugin passed the next commit on only after the previous one had its
	// result. A plugin that holds a mutex during the call always does that, and others rarely do.
	lockTimeout = 5 * time.Second
)

var errOverwritten = fmt.Errorf("%w: a plugin has stalled, and may have replaced this commit with an earlier one", backend.ErrUnavailable)

// Order orders the commits in one middleware or decorator. It is safe for concurrent use.
type Order struct {
	log *zap.Logger

	mu     sync.Mutex
	last   map[requests.Connection]*place // only for connections with a commit in flight
	serial serialPeriod
}

// New returns an Order that reports stalls to log.
func New(log *zap.Logger) *Order {
	return &Order{log: log, last: map[requests.Connection]*place{}}
}

// flight is the state that a connection's commits share while they are in flight together.
type flight struct {
	rewrite atomic.Bool // one of them has written a second time
	stalled atomic.Bool // the wait for one of them has timed out
}

// place is the position of a commit among those of its connection.
type place struct {
	*flight
	resumed chan struct{} // closed once the plugin has the commit's result
	left    chan struct{} // closed once the commit and all before it have left the plugin
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Enter begins a commit, before the plugin gets it. The caller must call Leave after the plugin has returned.
func (o *Order) Enter(ctx context.Context) *Commit {
	c := &Commit{order: o, connection: requests.ConnectionOf(ctx)}
	o.mu.Lock()
	last := o.last[c.connection]
	serial := o.serial.covers(time.Now())
	o.mu.Unlock()
	// If the last commit has its result, there is no sync to share. And a client that never pauses would pass the flags
	// of a flight on to all its commits.
	if last != nil && (serial || isClosed(last.resumed) || last.rewrite.Load() || last.stalled.Load()) {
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
		own.flight = before.flight
	} else {
		own.flight = new(flight)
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

// rewriteAll has the commits in flight on all connections written again.
func (o *Order) rewriteAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, p := range o.last {
		p.rewrite.Store(true)
	}
}

// await waits until the commit at a place has left the plugin, and reports whether it has. Only the first wait of a
// flight that times out takes time.
func (o *Order) await(p *place, timeout time.Duration) bool {
	<-p.resumed
	if p.stalled.Load() {
		return isClosed(p.left)
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-p.left:
		return true
	case <-timer.C:
	}
	p.stalled.Store(true)
	o.mu.Lock()
	period := o.serial.stalled(time.Now())
	o.mu.Unlock()
	o.log.Warn("a plugin has not returned from a commit of offsets; it gets one commit of a connection at a time for a while",
		zap.Duration("waited", timeout), zap.Duration("period", period))
	return false
}

// Commit is one call of the plugin. The plugin may pass it on from any goroutine, even after it has returned.
type Commit struct {
	order      *Order
	connection requests.Connection // 0 for the gateway's own commits, which have no order

	overtook atomic.Bool // the plugin got the result while an earlier commit was still in it

	mu          sync.Mutex
	own, before *place        // nil until the plugin passes the commit on
	timeout     time.Duration // of the wait for before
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
		c.timeout = stallTimeout
		if c.before != nil && isClosed(c.before.resumed) {
			c.timeout = lockTimeout
		}
	}
	return c.own, c.before, first
}

// await waits for the commit at the place before, which may be nil.
func (c *Commit) await(before *place) {
	if before != nil && !c.order.await(before, c.timeout) {
		c.overtook.Store(true)
	}
}

// Next runs the call of next that a middleware makes, and then waits until the middleware may have its result.
func (c *Commit) Next(next func() error) error {
	own, before, first := c.join()
	if !first {
		return next()
	}
	defer close(own.resumed)
	err := next()
	c.await(before)
	return err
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
		c.await(before)
		return write(ctx)
	}
	defer close(own.resumed)
	err := write(backend.WithQueued(ctx, func() { c.notify(queued) }))
	c.await(before)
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

// mayBeOverwritten reports whether an earlier commit may have written after this one's last write. It is valid after Leave.
func (c *Commit) mayBeOverwritten() bool { return c.overtook.Load() && c.own.rewrite.Load() }

// Leave ends the commit, once the connection's earlier commits have ended.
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
