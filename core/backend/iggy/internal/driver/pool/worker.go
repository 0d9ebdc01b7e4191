package pool

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	firstBackoff = 20 * time.Millisecond
	// After the server has refused a login, the next attempt waits longer, because a login is costly for the server.
	// The first delay is still short, because a node of a cluster may refuse only while it lags behind.
	firstRefusedBackoff, refusedBackoff = 2 * time.Second, 5 * time.Second
	// stableAfter is how long a connection must last to reset the backoff.
	stableAfter = time.Second
	// firstRepeat and maxRepeat limit the pause before a Pending request is repeated.
	firstRepeat, maxRepeat = 2 * time.Millisecond, 200 * time.Millisecond
	// pingInterval is how long a connection is idle before a ping. A server that verifies heartbeats
	// may drop a client after 6 s.
	pingInterval = 2 * time.Second
	// slowRequest is the duration of a round trip from which pipelining is worth the 40 ms that it can cost.
	slowRequest = 200 * time.Millisecond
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

// answer executes a call, and passes the result to the caller that waits for it.
func (w *worker) answer(c *Conn, timer *watchdog, call *call) {
	if call.Connection != 0 && call.Connection != c.number {
		call.done <- driver.Unavailable(driver.ErrConnectionChanged)
		return
	}
	if call.Name != NamePing {
		w.pool.opts.Metrics.requests.WithLabelValues(string(call.Name), string(call.cause)).Inc()
	}
	inFlight := w.pool.opts.Metrics.inFlight
	w.metrics.busy.Inc()
	inFlight.Inc()
	var err error
	call.response, err = w.execute(c, timer, &call.Request)
	inFlight.Dec()
	w.metrics.busy.Dec()
	call.done <- err
}

// execute sends a request and classifies its result. After an error the connection is closed.
func (w *worker) execute(c *Conn, timer *watchdog, r *Request) (Response, error) {
	e := &exchange{frame: r.Frame, payload: r.Payload, number: w.session.Seal(r.Frame), memory: r.Memory, write: r.Write}
	if r.FollowUp != nil && w.took >= slowRequest {
		e.next = &exchange{number: w.session.Seal(r.FollowUp)}
		e.payload = append(slices.Clip(e.payload), r.FollowUp)
	}
	response, verdict, err := w.await(c, timer, r, e)
	if verdict == Answered && r.FollowUp != nil && (response.Status == 0 || e.next != nil) {
		response.FollowUp, verdict, err = w.followUp(c, timer, r, e.next != nil)
	}
	if verdict != Answered {
		c.close(err)
	}
	switch {
	case verdict == Answered, verdict == AnsweredLast:
		return response, nil
	case verdict == Dropped:
		w.session = nil
	// The write may have been executed. Its session goes to the caller, which may need it to settle the write.
	case r.Write && !errors.Is(err, ErrNotSent):
		w.pool.opts.Metrics.lost.Inc()
		lost := &LostError{Peer: c.peer, Cause: err, Session: w.session, request: e}
		w.session = nil
		return Response{}, lost
	}
	return Response{}, driver.Unavailable(err)
}

// followUp returns the response to Request.FollowUp, which it sends unless it was pipelined. It has a request timeout
// of its own, because Nagle's algorithm can delay even a pipelined response by a round trip. It leaves w.took alone,
// because its duration says nothing about the network.
func (w *worker) followUp(c *Conn, timer *watchdog, r *Request, pipelined bool) (_ *Response, _ Verdict, err error) {
	var response Response
	start := w.pool.timeouts.now()
	timer.arm(start)
	if pipelined {
		response, err = c.receive()
	} else {
		response, err = c.exchange(&exchange{frame: r.FollowUp, number: w.session.Seal(r.FollowUp), write: true})
	}
	timer.disarm()
	w.noteOutcome(start, err)
	if err != nil {
		return nil, Undecided, c.cause // err may match ErrNotSent, but the write was sent
	}
	verdict, err := w.pool.protocol.Judge(r, response)
	if verdict != Answered && verdict != AnsweredLast {
		verdict = Undecided // whatever became of the follow-up, the write was executed
	}
	return &response, verdict, err
}

// await makes round trips until the verdict is not Pending.
func (w *worker) await(c *Conn, timer *watchdog, r *Request, e *exchange) (Response, Verdict, error) {
	timeouts := w.pool.timeouts
	deadline := timeouts.now() + timeouts.request + r.Work
	var pending error
	for pause := firstRepeat; ; pause = min(2*pause, maxRepeat) {
		response, err := w.roundTrip(c, timer, r, e)
		if err != nil {
			return Response{}, Undecided, cmp.Or(pending, err) // even if the repetition was not sent, the first request was
		}
		response.Repeated = pending != nil
		verdict, err := w.judge(r, response)
		if verdict != Pending {
			return response, verdict, err
		}
		pending = err
		if timeouts.now() >= deadline {
			return Response{}, Undecided, pending
		}
		select {
		case <-time.After(pause):
		case <-c.closed:
		}
	}
}

// roundTrip applies the request timeout, and records whether the server responds.
func (w *worker) roundTrip(c *Conn, timer *watchdog, r *Request, e *exchange) (Response, error) {
	p := w.pool
	if r.Work > 0 {
		defer p.timeouts.beginWork(r)()
	}
	start, lastConnection := p.timeouts.now(), p.opts.LastConnection.Load()
	timer.arm(start)
	response, err := c.exchange(e)
	timer.disarm()
	if err == nil {
		p.continuity.observe(c.number, lastConnection)
	}
	w.observe(r.Name, start, err)
	return response, err
}

// observe records a round trip that has just ended.
func (w *worker) observe(name Name, start time.Duration, err error) {
	w.took = w.pool.timeouts.now() - start
	w.pool.opts.Metrics.Observe(name, w.took)
	w.noteOutcome(start, err)
}

// noteOutcome records whether the server has responded to a request.
func (w *worker) noteOutcome(start time.Duration, err error) {
	p := w.pool
	if err == nil {
		p.state.responded(p.timeouts.now())
	} else if errors.Is(err, transport.ErrTimeout) {
		p.opts.Metrics.timeouts.Inc()
		p.state.timedOut(start)
	}
}

// judge returns the protocol's verdict on a response, or Undecided if Request.Decode rejects its body.
func (w *worker) judge(r *Request, response Response) (Verdict, error) {
	if r.Decode != nil && response.Status == 0 {
		if err := r.Decode(response.Body); err != nil {
			return Undecided, err
		}
	}
	return w.pool.protocol.Judge(r, response)
}
