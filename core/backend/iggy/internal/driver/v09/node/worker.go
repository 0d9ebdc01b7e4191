package node

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
)

const (
	firstBackoff = 20 * time.Millisecond
	// refusedBackoff is the minimum delay after a refused login, which is costly for the server.
	refusedBackoff = 5 * time.Second
	// stableAfter is how long a connection must last to reset the backoff.
	stableAfter = time.Second
	// pingInterval is how often each connection checks that the server responds.
	pingInterval = 2 * time.Second
)

// worker maintains one connection and executes its lane's calls on it.
type worker struct {
	pool *Pool
	lane Lane
	// first is true for one worker of each lane. The others connect only while the pool is
	// up, so that every lane gets a connection quickly and an unreachable server gets few
	// attempts.
	first    bool
	failures int
}

func (w *worker) run(ctx context.Context) {
	p := w.pool
	for again := false; w.awaitTurn(ctx); again = true {
		if again {
			p.metrics.lanes[w.lane].redials.Inc()
		}
		c, err := p.open(ctx)
		if err != nil {
			w.failures++
			p.state.failed(err)
			w.backOff(ctx, err)
			continue
		}
		opened := p.now()
		w.serve(ctx, c)
		if w.failures++; p.now()-opened >= stableAfter {
			w.failures = 1
		}
		w.backOff(ctx, nil)
	}
}

// awaitTurn returns false when the pool is closed.
func (w *worker) awaitTurn(ctx context.Context) bool {
	for ctx.Err() == nil {
		s := w.pool.state.current()
		if w.first || s.up {
			return true
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
		}
	}
	return false
}

// backOff waits for a random time that doubles with each failure. After a failed attempt,
// it returns early when another worker has connected.
func (w *worker) backOff(ctx context.Context, failure error) {
	delay := min(firstBackoff<<min(w.failures-1, 16), w.pool.cfg.MaxBackoff)
	if transport.IsFinal(failure) {
		delay = max(delay, refusedBackoff)
	}
	timeout := time.After(delay/2 + rand.N(delay/2+1)) // #nosec G404 -- jitter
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

// serve executes calls until the connection or the pool is closed.
func (w *worker) serve(ctx context.Context, c *conn) {
	p, metrics := w.pool, w.pool.metrics.lanes[w.lane]
	metrics.connections.Inc()
	p.state.add(w.lane, c)
	timer := newWatchdog(p, c)
	defer func() {
		timer.timer.Stop()
		c.shutdown()
		metrics.connections.Dec()
		p.state.remove(c)
	}()
	pings := time.NewTicker(pingInterval)
	defer pings.Stop()
	for {
		select {
		case call := <-p.queues[w.lane]:
			metrics.busy.Inc()
			p.metrics.inFlight.Inc()
			var err error
			call.response, err = w.execute(c, timer, &call.Request)
			p.metrics.inFlight.Dec()
			metrics.busy.Dec()
			call.done <- err
			if err != nil {
				return
			}
		case <-pings.C:
			if _, err := w.execute(c, timer, &Request{Request: codec.Ping(), Name: namePing}); err != nil {
				return
			}
		case <-c.closed:
			return
		case <-ctx.Done():
			return
		}
	}
}

// execute makes one round trip. After an error the connection is closed.
func (w *worker) execute(c *conn, timer *watchdog, r *Request) (Response, error) {
	p := w.pool
	start := p.now()
	if r.Work > 0 {
		p.expectBusy(start + r.Work)
	}
	timer.arm(start)
	response, err := c.roundTrip(r.Request, r.Buffer)
	timer.disarm()
	end := p.now()
	p.metrics.Observe(r.Name, end-start)

	if err == nil {
		p.state.responded(end)
		if ierror.Code(response.Status) != ierror.UnauthenticatedCode {
			return response, nil
		}
		c.close(ierror.ErrUnauthenticated)
		return Response{}, Unavailable(errors.New("the Iggy server has dropped the session"))
	}
	if errors.Is(err, transport.ErrTimeout) {
		p.metrics.timeouts.Inc()
		p.state.timedOut(start)
	}
	if _, unsent := errors.AsType[notSentError](err); unsent || !r.writes() {
		return Response{}, Unavailable(err)
	}
	p.metrics.lost.Inc()
	return Response{}, &LostError{Peer: c.peer, Cause: err}
}

// watchdog closes a connection whose request has timed out.
type watchdog struct {
	pool  *Pool
	conn  *conn
	timer *time.Timer
	start atomic.Int64 // of the request in flight, or idle
}

const idle = -1

func newWatchdog(p *Pool, c *conn) *watchdog {
	w := &watchdog{pool: p, conn: c}
	w.start.Store(idle)
	w.timer = time.AfterFunc(time.Hour, w.check)
	w.timer.Stop()
	return w
}

func (w *watchdog) arm(start time.Duration) {
	w.start.Store(int64(start))
	w.timer.Reset(w.pool.cfg.RequestTimeout)
}

func (w *watchdog) disarm() {
	w.start.Store(idle)
	w.timer.Stop()
}

func (w *watchdog) check() {
	start := w.start.Load()
	if start == idle {
		return
	}
	deadline := time.Duration(max(start, w.pool.busyUntil.Load())) + w.pool.cfg.RequestTimeout
	if left := deadline - w.pool.now(); left > 0 {
		w.timer.Reset(left)
		return
	}
	w.conn.close(transport.ErrTimeout)
}
