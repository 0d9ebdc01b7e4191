package pool

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file is how a worker gets and replaces its connection. serve.go has what it does while it is connected, and
// execute.go how it carries out one request.

const (
	firstBackoff = 20 * time.Millisecond
	// After the server has refused a login, the next attempt waits longer, because a login is costly for the server.
	// The first delay is still short, because a node of a cluster may refuse only while it lags behind.
	firstRefusedBackoff, refusedBackoff = 2 * time.Second, 5 * time.Second
	// stableAfter is how long a connection must last to reset the backoff.
	stableAfter = time.Second
)

// worker is a connection slot. It maintains one connection and executes calls on it.
type worker struct {
	pool    *Pool
	lane    Lane
	metrics laneMetrics
	// pinned has the calls whose Request.Slot picks this worker.
	pinned chan *call
	// first is true for one worker of each lane. The others connect only while every lane has a
	// connection, so that the pool is up soon and an unreachable server gets few attempts.
	first bool
	// onDemand is true if the worker connects only on demand, also after it has lost a connection.
	onDemand bool
	demand   chan struct{} // asks this on-demand worker to connect
	// ready is true while the worker has a connection that takes requests.
	ready atomic.Bool

	session  Session       // nil if the next connection needs a new one
	failures int           // determines the backoff
	took     time.Duration // the duration of the last round trip
}

// run connects, serves requests and reconnects, until the pool is closed.
func (w *worker) run(ctx context.Context) {
	p := w.pool
	for again := false; w.awaitDemand(ctx) && w.awaitPermit(ctx); again = true {
		if again {
			w.metrics.redials.Inc()
		}
		if w.session == nil {
			w.session = p.protocol.NewSession()
		}
		c, err := p.open(ctx, w.session)
		if err != nil {
			p.state.failed(err)
			<-p.loginPermit
			w.failures++
			w.backOff(ctx, err)
			continue
		}
		opened := p.timeouts.now()
		w.metrics.connections.Inc()
		allowed := p.state.add(w.lane, c, opened)
		<-p.loginPermit

		w.serve(ctx, c, allowed)
		w.ready.Store(false)
		c.shutdown()
		w.metrics.connections.Dec()
		p.state.remove(c)
		w.failures++
		if p.timeouts.now()-opened >= stableAfter {
			w.failures = 1
		}
		w.backOff(ctx, nil)
	}
}

// awaitDemand waits until an on-demand worker is needed, or returns false when the pool is closed.
func (w *worker) awaitDemand(ctx context.Context) bool {
	if w.onDemand {
		select {
		case <-w.demand:
		case <-w.pool.demand[w.lane]:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// awaitPermit takes the login permit, or returns false when the pool is closed. Logins run one at
// a time, because hashing a password blocks the server thread that also serves messages. The lane
// Priority, which renews leases, goes first. The others let the server rest after the previous login.
func (w *worker) awaitPermit(ctx context.Context) bool {
	p := w.pool
	for ctx.Err() == nil {
		s, rest := p.state.current(), p.logins.rest(w)
		// permit is set to nil while this worker may not log in, which disables its case in the select.
		permit, rested := p.loginPermit, (<-chan time.Time)(nil)
		switch {
		case w.lane == Priority:
		case !s.prioritized, !w.first && !s.complete: // more urgent connections are missing
			permit = nil
		case rest > 0:
			permit, rested = nil, time.After(rest)
		}
		select {
		case permit <- struct{}{}:
			if s == p.state.current() {
				return true
			}
			<-permit // another login may have ended meanwhile, and begun a new rest
		case <-s.replaced:
		case <-rested:
		case <-ctx.Done():
		}
	}
	return false
}

// backOff waits for a random time that doubles with each failure. After a failed attempt,
// it returns early when another worker has connected.
func (w *worker) backOff(ctx context.Context, failure error) {
	delay := backoff.Policy{First: firstBackoff, Max: w.pool.cfg.MaxBackoff}.Delay(w.failures)
	if transport.IsFinal(failure) {
		delay = max(delay, min(firstRefusedBackoff*time.Duration(w.failures), refusedBackoff))
	}
	timeout := time.After(delay/2 + rand.N(delay/2+1)) // #nosec G404 -- jitter
	// failure is nil if a connection was lost, and the whole delay then applies. Otherwise the wait ends when
	// s.failure becomes nil, which happens when any worker connects.
	for s := w.pool.state.current(); failure == nil || s.failure != nil; s = w.pool.state.current() {
		select {
		case <-s.replaced:
		case <-timeout:
			return
		case <-ctx.Done():
			return
		}
	}
}
