package pool

import (
	"context"
	"time"
)

// This file is a connected worker's loop, which takes calls, and pings the server between them.

const (
	// pingInterval is how long a connection is idle before a ping. A server that verifies heartbeats
	// may drop a client after 6 s.
	pingInterval = 2 * time.Second
	// slowRequest is the duration of a round trip from which pipelining pays. On a faster connection it can cost more
	// than it saves: with Nagle's algorithm, the server holds the second response back until the first is acknowledged,
	// and TCP delays that ACK by 40 ms.
	slowRequest = 200 * time.Millisecond
)

// serve executes calls until the connection or the pool is closed. Until allowed is closed, it
// only pings.
func (w *worker) serve(ctx context.Context, c *Conn, allowed <-chan struct{}) {
	p := w.pool
	timer := newWatchdog(p, c)
	pings := newPings(p.opts.OnlyPingsCount)
	defer pings.Stop()
	var shared, pinned chan *call
	for !c.isClosed() && ctx.Err() == nil {
		select {
		case <-allowed:
			allowed, shared, pinned = nil, p.queues[w.lane], w.pinned
			w.ready.Store(true)
		case call := <-shared:
			w.answer(c, timer, call)
			pings.postpone()
		case call := <-pinned:
			w.answer(c, timer, call)
			pings.postpone()
		case <-pings.C:
			began := time.Now()
			if w.mayPingAhead(c) {
				pings.sent(began) // it delays no request, so the usual interval applies
				if call := w.pingAhead(c, timer, shared, pinned); call != nil {
					w.answer(c, timer, call)
				}
			} else {
				_, _ = w.execute(c, timer, &Request{Frame: p.protocol.Ping(), Name: NamePing})
				pings.sent(began)
			}
		case <-c.closed:
		case <-ctx.Done():
		}
	}
	if !c.isClosed() { // so the pool is closing
		limit := time.AfterFunc(closeGrace, func() { c.close(errClosed) })
		defer limit.Stop()
		w.session.Close(c)
	}
}

// mayPingAhead reports whether the next ping should be pipelined, so that a request need not wait for it. Nagle's
// algorithm can delay that request's response by another round trip, so two round trips must fit into the request
// timeout.
func (w *worker) mayPingAhead(c *Conn) bool {
	slow := w.took >= slowRequest
	twoFit := 2*w.took < w.pool.timeouts.request
	return w.pool.opts.PipelinedPings && slow && twoFit && c.ahead.Load() == nil
}

// pingAhead pings a slow server. If a call arrives before the response, pingAhead returns it at once, and the call's
// own timeout then detects a dead connection. Otherwise it returns nil when the ping has ended. Once the response is
// overdue, the connection may be dead, so pingAhead accepts no more calls.
func (w *worker) pingAhead(c *Conn, timer *watchdog, shared, pinned <-chan *call) *call {
	start := w.pool.timeouts.now()
	timer.arm(start)
	defer timer.disarm()
	answered, overdue := c.pingAhead(), time.After(min(2*w.took, w.pool.timeouts.request/2))
	for {
		select {
		case call := <-shared:
			return call
		case call := <-pinned:
			return call
		case <-overdue:
			shared, pinned = nil, nil
		case <-answered:
			w.observe(NamePing, start, nil)
			return nil
		case <-c.closed:
			w.observe(NamePing, start, c.cause)
			return nil
		}
	}
}
