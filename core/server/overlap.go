package server

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/wire"
)

// A request that yields (handler.Overlap) keeps its goroutine, its lease and its Caller, and
// hands the connection to a new leader. It writes its response after the previous request has
// ended, so requests that have yielded end in order.
//
// A request that begins while others are in progress charges the part of the memory budget that
// is set aside for early requests. If that is spent, it waits for those others. So no request
// waits for memory that is held by one that waits for it.

// yielded is a request that has yielded. It implements guard.Before. A nil *yielded has ended.
type yielded struct {
	claims  []uint64    // sorted; only the leader uses them
	handled atomic.Bool // only the response is left to write
	done    chan struct{}
	err     error // closes the connection; valid once done is closed
}

// Ended reports whether the request and all before it have ended.
func (y *yielded) Ended() bool {
	if y == nil {
		return true
	}
	select {
	case <-y.done:
		return true
	default:
		return false
	}
}

// Wait waits until they have, and returns the first error among them.
func (y *yielded) Wait() error {
	if y == nil {
		return nil
	}
	<-y.done
	return y.err
}

// pipeline holds the requests that have yielded and were in progress when the latest request
// began, oldest first. Only the connection's leader uses it.
type pipeline []*yielded

func (p pipeline) last() *yielded {
	if len(p) == 0 {
		return nil
	}
	return p[len(p)-1]
}

// shrink removes the requests that have ended, and waits until at most n are left.
func (p *pipeline) shrink(n int) error {
	for len(*p) > 0 && (len(*p) > n || (*p)[0].Ended()) {
		if err := (*p)[0].Wait(); err != nil {
			return err
		}
		*p = slices.Delete(*p, 0, 1)
	}
	return nil
}

// dropClaims removes the claims of the requests that have been handled. Their client may have read
// the response, and reacted to it, before they end.
func (p pipeline) dropClaims() {
	for _, y := range p {
		if y.handled.Load() {
			y.claims = nil
		}
	}
}

// admit waits until a request that has been read may begin.
func (c *conn) admit(t *turn) error {
	if len(c.pipeline) > 0 {
		if err := c.makeRoom(t); err != nil {
			return err
		}
		c.pipeline.dropClaims()
	}
	if t.before = c.pipeline.last(); t.before != nil {
		t.lease.ReadEarly(t.before)
		return nil
	}
	return t.lease.OnTime(c.ctx)
}

// makeRoom waits for the requests that t may not overlap. A throttled client has one request in
// progress at a time, and none while it is muted.
func (c *conn) makeRoom(t *turn) error {
	if c.s.dispatch.Overlaps(t.frame.Payload) {
		err := c.pipeline.shrink(handler.MaxOverlap - 1)
		if err != nil || !c.throttledLately() && !c.s.draining.Load() {
			return err
		}
	}
	if err := c.pipeline.shrink(0); err != nil {
		return err
	}
	c.unmuted()
	if c.s.draining.Load() {
		return errShutdown
	}
	return nil
}

// Yield implements handler.Overlap.
func (t *turn) Yield(claims []uint64) {
	c := t.conn
	if t.yielded != nil || c.throttledLately() {
		return
	}
	slices.Sort(claims)
	t.yielded = &yielded{claims: claims, done: make(chan struct{})}
	c.pipeline = append(c.pipeline, t.yielded)
	c.nextCaller = c.nextCaller.Next()
	if c.watch.ends() {
		c.ended <- nil // there is a follower
		return
	}
	if wire.PrefixSize+t.size <= wire.ReadAhead {
		c.in.Detach() // the request is in the reader's buffer
	}
	go c.readAndRun()
}

// Claimed implements handler.Overlap.
func (t *turn) Claimed(claim uint64) bool {
	return slices.ContainsFunc(t.conn.pipeline, func(y *yielded) bool {
		_, found := slices.BinarySearch(y.claims, claim)
		return found
	})
}

// AwaitTurn implements handler.Overlap.
func (t *turn) AwaitTurn() time.Duration {
	if t.before.Ended() {
		return 0
	}
	began := time.Now()
	<-t.before.done
	return time.Since(began)
}

// finish ends a request that has yielded. The leader closes the connection if needed.
func (c *conn) finish(y *yielded, err error) {
	if err != nil {
		c.socket.interrupt()
	} else if c.s.draining.Load() {
		c.closeIdle()
	}
	y.err = err
	close(y.done)
}

// settle waits for the requests that have yielded, after the leader has stopped. If the client has
// disconnected, they get the same grace period as with a follower. It returns the reason for
// closing the connection.
func (c *conn) settle(reason error) error {
	last := c.pipeline.last()
	if last == nil {
		return reason
	}
	if c.gone(reason) {
		giveUp := time.AfterFunc(lookAhead, c.cancel)
		defer giveUp.Stop()
	}
	if err := last.Wait(); err != nil && !c.gone(err) {
		return err
	}
	return reason
}
