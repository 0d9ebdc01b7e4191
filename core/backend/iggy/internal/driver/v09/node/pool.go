// Package node is a pool of authenticated connections to one Iggy 0.9 server. It adds
// timeouts, reconnection and metrics to the framing. It does not interpret responses or
// choose among the nodes of a cluster.
package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

// Lane is a group of connections for one kind of request, so that slow requests of one
// kind do not delay the others.
type Lane uint8

// The lanes.
const (
	Admin Lane = iota
	Send
	Poll
	// Priority has one connection if Options.Priority is set, and none otherwise.
	Priority
	laneCount
)

const (
	// attempts is how many connections a request tries that turn out to be closed.
	attempts = 3
	// closeGrace is how long Close waits for requests in flight.
	closeGrace = time.Second
)

var (
	errUnreachable = errors.New("no connection to the Iggy server")
	errOverloaded  = errors.New("all connections to the Iggy server are busy")
)

// Options are a pool's dependencies. The pools of a cluster's nodes can share them.
type Options struct {
	Log     *zap.Logger
	Metrics *Metrics
	// Generation is incremented for each new connection, before its first request.
	Generation *atomic.Uint64
	// Priority enables the lane of that name.
	Priority bool
}

// Pool is safe for concurrent use.
type Pool struct {
	cfg     client.Config
	dialer  transport.Dialer
	metrics *Metrics
	state   *state

	sizes        [laneCount]int
	queues       [laneCount]chan *call
	loginPermit  chan struct{}
	loginTimeout driver.LoginTimeout
	// busyUntil is when the server should have finished its slow requests, as a
	// duration since epoch. Request timeouts start no earlier.
	busyUntil atomic.Int64
	epoch     time.Time

	stop    context.CancelFunc
	workers sync.WaitGroup
}

// New creates a pool for cfg.Address. It does not connect.
func New(cfg client.Config, opts Options) (*Pool, error) {
	dialer, err := transport.NewDialer(cfg.Address, cfg.TLS)
	if err != nil {
		return nil, err
	}
	p := &Pool{
		cfg: cfg, dialer: dialer, metrics: opts.Metrics, loginPermit: make(chan struct{}, 1), epoch: time.Now(), stop: func() {},
		sizes: [laneCount]int{Admin: cfg.Connections.Admin, Send: cfg.Connections.Send, Poll: cfg.Connections.Poll},
	}
	p.loginTimeout.Fixed = cfg.Token != ""
	if opts.Priority {
		p.sizes[Priority] = 1
	}
	for lane := range p.queues {
		p.queues[lane] = make(chan *call)
	}
	p.state = newState(p.sizes, opts.Generation, opts.Log.With(zap.String("address", cfg.Address)))
	return p, nil
}

// Start connects in the background, and reconnects until Close. Call it once.
func (p *Pool) Start() {
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	for lane := range laneCount {
		for i := range p.sizes[lane] {
			w := &worker{pool: p, lane: lane, first: i == 0}
			p.workers.Go(func() { w.run(ctx) })
		}
	}
}

// WaitUp waits until every lane has a connection. It returns at once if an attempt fails
// with an error for which transport.IsFinal is true.
func (p *Pool) WaitUp(ctx context.Context) error {
	for {
		s := p.state.current()
		switch {
		case s.up:
			return nil
		case transport.IsFinal(s.failure):
			return s.failure
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			err := ctx.Err()
			if s.failure != nil {
				err = fmt.Errorf("%w (%w)", err, s.failure)
			}
			return fmt.Errorf("iggy.address: no connection to the Iggy server at %s: %w", p.cfg.Address, err)
		}
	}
}

// Up reports whether every lane has a connection and the server is responding.
func (p *Pool) Up() bool { return p.state.current().up }

// Reachable reports whether any lane has a connection and the server is responding.
func (p *Pool) Reachable() bool { return p.state.current().open != [laneCount]bool{} }

// Failure returns why the last attempt to connect failed, or nil.
func (p *Pool) Failure() error { return p.state.current().failure }

// Peers returns the addresses by which the server lists the pool's connections.
func (p *Pool) Peers() []string { return p.state.peers() }

// Close gives requests in flight a second to finish, and closes all connections.
func (p *Pool) Close() {
	p.state.shutDown()
	p.stop()
	force := time.AfterFunc(closeGrace, p.state.closeAll)
	defer force.Stop()
	p.workers.Wait()
}

// Request is a request and how to send it.
type Request struct {
	codec.Request
	Lane Lane
	// Name labels the request in metrics.
	Name Name
	// Buffer is optional memory for the response. Do not reuse it after an error.
	Buffer []byte
	// Work is how long the request can keep the server busy. It extends the timeout of
	// this request and of all concurrent ones.
	Work time.Duration
}

func (r *Request) writes() bool { return r.Command.Operation != frame.Read }

// LostError is a write that was sent on a connection that closed before the response.
type LostError struct {
	// Peer is the address by which the server lists that connection.
	Peer  string
	Cause error
}

func (e *LostError) Error() string { return e.Cause.Error() }
func (e *LostError) Unwrap() error { return e.Cause }

// Unavailable wraps the cause of a failure that had no effect in backend.ErrUnavailable.
func Unavailable(cause error) error { return fmt.Errorf("%w: %w", backend.ErrUnavailable, cause) }

// call is a request on its way to a connection.
type call struct {
	Request
	response Response
	done     chan error
}

// Do sends a request on a free connection and returns the response. The error is a
// *LostError, the context's error, or wraps backend.ErrUnavailable. Once a write has a
// connection, only the request timeout limits it.
func (p *Pool) Do(ctx context.Context, r Request) (Response, error) {
	c := &call{Request: r, done: make(chan error, 1)}
	for attempt := 1; ; attempt++ {
		err := p.try(ctx, c)
		if err == nil {
			return c.response, nil
		}
		if _, unsent := errors.AsType[notSentError](err); !unsent || attempt == attempts {
			return Response{}, err
		}
	}
}

func (p *Pool) try(ctx context.Context, c *call) error {
	if err := p.enqueue(ctx, c); err != nil {
		return err
	}
	if c.writes() {
		return <-c.done
	}
	select {
	case err := <-c.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// enqueue hands a call to a worker. It fails at once while the lane is closed.
func (p *Pool) enqueue(ctx context.Context, c *call) error {
	var timeout <-chan time.Time
	for s := p.state.current(); s.open[c.Lane]; s = p.state.current() {
		if timeout == nil {
			select {
			case p.queues[c.Lane] <- c:
				return nil
			default:
				timeout = time.After(p.cfg.RequestTimeout)
			}
		}
		select {
		case p.queues[c.Lane] <- c:
			return nil
		case <-s.replaced:
		case <-timeout:
			return Unavailable(errOverloaded)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return Unavailable(errUnreachable)
}

// now reads the monotonic clock.
func (p *Pool) now() time.Duration { return time.Since(p.epoch) }

// expectBusy raises busyUntil.
func (p *Pool) expectBusy(until time.Duration) {
	for {
		old := p.busyUntil.Load()
		if old >= int64(until) || p.busyUntil.CompareAndSwap(old, int64(until)) {
			return
		}
	}
}
