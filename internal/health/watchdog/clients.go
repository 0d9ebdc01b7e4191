package watchdog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/health/watchdog/alarm"
	"github.com/iggykafka/gateway/internal/protocol"
)

const (
	overdueTime = time.Duration(overdue) * tick
	// hung is the age from which a request counts as failing although it has not ended. It exceeds
	// the timeouts of clients and of the handlers.
	hung alarm.Ticks = 45
)

var errNoResponse = errors.New("the gateway does not respond in time")

// clientMonitor watches what clients are told.
type clientMonitor struct {
	tracker *tracker
	topics  *topics
	seed    maphash.Seed
	// deadlines times one request in flight for each operation. An element is the tick from which that request counts
	// as hung, or 0 if none is being timed. One sample is enough to find a deadlock, and avoids a registry of all
	// requests.
	deadlines [operationCount]atomic.Int64
}

func newClientMonitor(t *tracker, known *topics) *clientMonitor {
	return &clientMonitor{tracker: t, topics: known, seed: maphash.MakeSeed()}
}

// Begin implements problem.RequestObserver.
func (m *clientMonitor) Begin(req kmsg.Request) problem.Ticket {
	ticket := problem.Ticket{Tick: m.tracker.now.Load()}
	r := classify(req)
	if deadline := &m.deadlines[r.op]; r.prompt && deadline.Load() == 0 {
		ticket.Timed = deadline.CompareAndSwap(0, ticket.Tick+hung)
	}
	return ticket
}

// recordOverdue records the requests that have hung.
func (m *clientMonitor) recordOverdue(now alarm.Ticks) {
	for op := range operationCount {
		switch deadline := m.deadlines[op].Load(); {
		case deadline == 0, now < deadline:
		case now > deadline+alarm.Retention: // its client has long left, so time another one
			m.deadlines[op].CompareAndSwap(deadline, 0)
		default:
			m.tracker.record(&call{subject: subject{op: op}, began: deadline - hung}, failed, errNoResponse)
		}
	}
}

// End implements problem.RequestObserver.
func (m *clientMonitor) End(ctx context.Context, ticket problem.Ticket, e problem.Exchange) {
	r := classify(e.Request)
	if ticket.Timed {
		m.deadlines[r.op].CompareAndSwap(ticket.Tick+hung, 0)
		if m.tracker.now.Load()-ticket.Tick >= hung { // its result replaces what recordOverdue has assumed
			m.tracker.succeeded(&call{subject: subject{op: r.op}})
		}
	}
	// busy is the request's duration without the wait that its client has asked for.
	busy := e.Took - e.Waited
	if r.op == opFetch { // it also calls the backend while it waits for records
		busy = e.Took - r.maxWait
	}
	// In the usual case, the request has succeeded in time, and there is no alarm that its success could end.
	if e.Code == 0 && e.Err == nil && busy <= overdueTime && !m.tracker.tracks(r.op) {
		return
	}
	now := m.tracker.now.Load()
	age := min(now-ticket.Tick, alarm.Ticks(max(busy, 0)/tick)) // ticks leave out a freeze of the process
	late := age > overdue && (r.prompt || r.op == opFetch)
	c := call{subject: subject{op: r.op}, client: m.clientOf(r, &e), began: now - age}
	if late && r.prompt { // its short wait for records was in vain too
		c.began -= alarm.Ticks(r.maxWait / tick)
	}
	m.judge(ctx, c, &e, late)
}

// clientOf identifies who would retry a request. A group that can send heartbeats may still be unable to commit.
func (m *clientMonitor) clientOf(r request, e *problem.Exchange) uint64 {
	type client struct {
		api            int16
		host, id, name string
	}
	return maphash.Comparable(m.seed, client{e.Request.Key(), e.Host, e.ClientID, r.name})
}

// judge records a request. One that is late counts as failed only if its client has given up.
func (m *clientMonitor) judge(ctx context.Context, c call, e *problem.Exchange, late bool) {
	noted := cause.Since(ctx, e.Began)
	// left means that the client has disconnected while it waited for the response. blameless means that nothing
	// suggests that the client has caused the failure.
	left := ctx.Err() != nil && expectsResponse(e.Request)
	blameless := !cause.IsClient(noted) && !cause.IsClient(e.Err) && !timedOutEarly(e)
	switch {
	case left:
		if late && blameless {
			m.recordAll(c, e, cmp.Or(noted, errNoResponse))
		}
	case e.Response != nil:
		m.judgeResponse(c, e, noted, blameless)
	case e.Err == nil: // with acks=0
		m.recordAll(c, e, nil)
	case !blameless:
	case !e.Refused:
		m.recordAll(c, e, e.Err)
	case noted != nil: // with acks=0, a filter asks for a retry by closing the connection
		m.recordAll(c, e, noted)
	}
}

// timedOutEarly reports whether a request has reached a timeout of its own that was too short.
func timedOutEarly(e *problem.Exchange) bool {
	limited, ok := e.Request.(kmsg.TimeoutRequest)
	if !ok {
		return false
	}
	timeout := millis(limited.Timeout())
	if timeout <= 0 { // an admin request then does not wait, and the others have a default
		return classify(e.Request).op == opOtherRequests
	}
	return timeout < overdueTime && e.Took >= timeout
}

// recordAll records one result, a success if err is nil, for all that a request names.
func (m *clientMonitor) recordAll(c call, e *problem.Exchange, err error) {
	named := false
	eachRequested(e.Request, func(p part) {
		named = true
		m.recordPartition(c, p, err)
	})
	if named {
		return
	}
	m.record(&c, err)
	if c.op == opFetch { // a session does not repeat its partitions
		for _, s := range m.tracker.failingFor(&c) {
			c.subject = s
			m.record(&c, err)
		}
	}
}

// judgeResponse records the result of each partition in a response, and that of the response as a whole. It leaves out
// the errors that are the client's fault. noted is the error behind the codes, if package cause has one.
func (m *clientMonitor) judgeResponse(c call, e *problem.Exchange, noted error, blameless bool) {
	judge := func(p part) (counts bool, _ error) {
		switch v := judgeCode(c.op, p.code); {
		case v == succeeded:
			return m.tracker.tracks(c.op), nil
		case cause.IsSharedLimit(noted): // it counts, although its code is that of a request that is too large
		case v == refused, !blameless, p.message == problem.AwaitsEarlierBatch:
			return false, nil
		case v == unexplained && (c.op == opProduce || c.op == opOtherRequests): // these clients do not retry it
			return false, nil
		}
		return true, explain(p, noted)
	}
	whole := eachAnswered(e, func(p part) {
		if counts, err := judge(p); counts {
			m.recordPartition(c, p, err)
		}
	})
	if counts, err := judge(whole); counts {
		m.record(&c, err)
	}
}

// explain returns a code with the most precise cause that is known.
func explain(p part, noted error) error {
	name := protocol.ErrorName(kerr.TypedErrorForCode(p.code))
	switch {
	case noted != nil:
		return fmt.Errorf("%s: %w", name, noted)
	case p.message != "":
		return fmt.Errorf("%s: %s", name, p.message)
	}
	return errors.New(name)
}

func (m *clientMonitor) recordPartition(c call, p part, err error) {
	if partition, exists := m.topics.find(p.topic, p.topicID, p.index); exists {
		c.partition = partition
		m.record(&c, err)
	}
}

func (m *clientMonitor) record(c *call, err error) {
	if err == nil {
		m.tracker.succeeded(c)
	} else {
		m.tracker.record(c, failed, err)
	}
}

// Admitted implements problem.ConnectionObserver.
func (m *clientMonitor) Admitted(listener string, client netip.Addr) {
	m.recordConnection(listener, client, nil)
}

// TurnedAway implements problem.ConnectionObserver.
func (m *clientMonitor) TurnedAway(listener string, client netip.Addr, why error) {
	if !cause.IsClient(why) {
		m.recordConnection(listener, client, why)
	}
}

func (m *clientMonitor) recordConnection(listener string, client netip.Addr, err error) {
	m.record(&call{
		subject: subject{op: opConnect, listener: listener},
		client:  maphash.Comparable(m.seed, client.As16()), began: m.tracker.now.Load(),
	}, err)
}
