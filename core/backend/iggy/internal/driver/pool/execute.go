package pool

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
)

// This file is how a worker carries out one request. It repeats the request while the verdict is Pending, sends its
// follow-up if it has one, and turns the last verdict into the caller's result.

// firstRepeat and maxRepeat limit the pause before a Pending request is repeated.
const firstRepeat, maxRepeat = 2 * time.Millisecond, 200 * time.Millisecond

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
	pipelined := r.FollowUp != nil && w.took >= slowRequest
	if pipelined { // the follow-up goes out directly behind the request, which saves a slow round trip
		e.next = &exchange{number: w.session.Seal(r.FollowUp)}
		e.payload = append(slices.Clip(e.payload), r.FollowUp)
	}
	response, verdict, err := w.await(c, timer, r, e)
	// A rejected request needs no follow-up. But a pipelined one has been sent already, so its response has to be read.
	if verdict == Answered && r.FollowUp != nil && (response.Status == 0 || pipelined) {
		response.FollowUp, verdict, err = w.followUp(c, timer, r, pipelined)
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
