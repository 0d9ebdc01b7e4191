package pool

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/tasks"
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

// Permanent is the number of connections that are always open in the lanes Send and Poll. The
// others are opened when they are needed, because a login is costly for the server.
const Permanent = 4

// closeGrace is how long Close waits for requests in flight and for logouts.
const closeGrace = time.Second

// Options are a pool's dependencies. The pools of a cluster's nodes can share them.
type Options struct {
	Log     *zap.Logger
	Metrics *Metrics
	Network network.Network
	// LastConnection numbers the connections. It is incremented for each new one, before its first request.
	LastConnection *atomic.Uint64
	// Priority enables the lane of that name.
	Priority bool
	// LoginsBlock extends the timeouts of requests while one of the pool's logins runs.
	LoginsBlock bool
	// OnlyPingsCount is true if the server counts only pings as heartbeats, so that busy connections must ping too.
	OnlyPingsCount bool
	// PipelinedPings is true if the server gives a ping an empty response before it begins the
	// connection's next request. While responses are slow, requests then do not wait for pings.
	PipelinedPings bool
	// Advice is added to the warnings about an unreachable server, unless it is empty.
	Advice string
	// Diagnose optionally looks for a wrong setting behind a failure to connect at startup.
	// It returns a better error, or the given one.
	Diagnose func(context.Context, transport.Dialer, error) error
}

// Pool is the connections to one server. It is safe for concurrent use.
type Pool struct {
	*state
	cfg        driver.Config
	protocol   Protocol
	opts       Options
	dialer     transport.Dialer
	timeouts   *timeouts
	continuity continuity

	workers [laneCount][]*worker
	queues  [laneCount]chan *call
	demand  [laneCount]chan struct{} // wakes any of the lane's idle on-demand workers

	loginPermit chan struct{} // holds a token while a worker logs in
	logins      logins
	diagnoses   rate.Sometimes

	running *tasks.Group
}

// New creates a pool for cfg.Address. It does not connect.
func New(cfg driver.Config, protocol Protocol, opts Options) (*Pool, error) {
	dialer, err := transport.NewDialer(opts.Network, cfg.Address, cfg.TLS)
	if err != nil {
		return nil, err
	}
	sizes := [laneCount]int{Admin: cfg.Connections.Admin, Send: cfg.Connections.Send, Poll: cfg.Connections.Poll}
	if opts.Priority {
		sizes[Priority] = 1
	}
	p := &Pool{
		cfg: cfg, protocol: protocol, opts: opts, dialer: dialer, loginPermit: make(chan struct{}, 1), running: tasks.New(),
		state:    newState(sizes, opts.LastConnection, opts.Log.With(zap.String("address", cfg.Address)), opts.Advice),
		timeouts: newTimeouts(cfg),
	}
	p.logins.cheap, p.diagnoses.Interval = cfg.Token != "", diagnoseInterval
	for lane := range laneCount {
		p.queues[lane], p.demand[lane] = make(chan *call), make(chan struct{})
		for i := range sizes[lane] {
			p.workers[lane] = append(p.workers[lane], &worker{
				pool: p, lane: lane, metrics: opts.Metrics.ofLane(lane), pinned: make(chan *call), first: i == 0,
				onDemand: i >= Permanent && lane != Admin, demand: make(chan struct{}),
			})
		}
	}
	return p, nil
}

// Start connects in the background, and reconnects until Close. Call it once.
func (p *Pool) Start() {
	for _, lane := range p.workers {
		for _, w := range lane {
			p.running.Go(w.run)
		}
	}
}

// WaitUp waits until the pool is up. It returns at once if an attempt fails with an error
// for which transport.IsFinal is true.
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

// Changed returns a channel that is closed when Up changes or a connection is added.
func (p *Pool) Changed() <-chan struct{} { return p.state.current().changed }

// Reachable reports whether any lane has a connection and the server is responding.
func (p *Pool) Reachable() bool { return p.state.current().open != [laneCount]bool{} }

// Failure returns why the last attempt to connect failed, or nil.
func (p *Pool) Failure() error { return p.state.current().failure }

// Close gives requests in flight a second to finish, ends the sessions and closes all connections.
func (p *Pool) Close() {
	p.state.shutDown()
	force := time.AfterFunc(closeGrace, p.Disconnect)
	defer force.Stop()
	p.running.Stop()
}
