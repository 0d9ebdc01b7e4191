package sim

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/rawclient"
	"github.com/iggykafka/gateway/internal/test/simdisk"
	"github.com/iggykafka/gateway/internal/test/simnet"
)

// Gateway is a machine that runs one gateway process at a time.
type Gateway struct {
	ID int32
	IP netip.Addr
	// Config and Modules are those of the next Start.
	Config  app.Config
	Modules []Module

	deployment *Deployment
	log        *zap.Logger
	warnings   logLines
	disk       *disk
	current    atomic.Pointer[process]
	// processes includes killed ones, whose goroutines have to end too.
	processes sync.WaitGroup
}

// process is one run of the program.
type process struct {
	*simnet.Process
	gateway   *Gateway
	terminate context.CancelFunc // asks the program to shut down, as SIGTERM does
	killed    atomic.Bool        // by Gateway.Kill, so its log and its error are ignored
	serving   atomic.Pointer[backend.Backend]
	exited    chan struct{}
	err       error // set before exited is closed
	// dead ends when the process is killed or has exited. The program's goroutines cannot be killed, so those that
	// remain are cut off from the world instead.
	dead context.Context
	die  context.CancelFunc
}

func newProcess(g *Gateway, terminate context.CancelFunc) *process {
	p := &process{Process: g.deployment.Network.Process(g.IP), gateway: g, terminate: terminate, exited: make(chan struct{})}
	p.dead, p.die = context.WithCancel(context.Background()) // #nosec G118 -- cutOff calls it
	return p
}

func newGateway(d *Deployment, id byte) *Gateway {
	g := &Gateway{ID: int32(id), IP: netip.AddrFrom4([4]byte{10, 0, 1, id}), Config: d.config, Modules: slices.Clone(d.spec.Modules), deployment: d}
	g.disk = &disk{files: simdisk.New(d.spec.Seed)}
	g.log = d.Log.Named(g.String()).WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core { return zapcore.NewTee(c, g.warnings.core()) }))
	g.Config.NodeID, g.Config.Server.Listen = g.ID, g.Address()
	if d.spec.Configure != nil {
		d.spec.Configure(&g.Config)
	}
	stopped := newProcess(g, func() {})
	close(stopped.exited)
	g.current.Store(stopped)
	return g
}

func (g *Gateway) String() string { return fmt.Sprint("gateway", g.ID) }

// Address is that of the Kafka listener.
func (g *Gateway) Address() string { return netip.AddrPortFrom(g.IP, 9092).String() }

// Start starts a process unless one runs. It does not wait for it.
func (g *Gateway) Start() {
	if g.Running() {
		return
	}
	ctx, terminate := context.WithCancel(context.Background()) // #nosec G118 -- Terminate and Kill call it
	p := newProcess(g, terminate)
	g.current.Store(p)
	config, log := g.Config, g.log.WithOptions(zap.IncreaseLevel(zap.LevelEnablerFunc(func(level zapcore.Level) bool {
		return !p.killed.Load() && g.log.Core().Enabled(level)
	})))
	modules := p.modules(g.Modules)
	g.processes.Go(func() {
		defer close(p.exited)
		if p.err = app.Serve(ctx, config, log, modules); p.err != nil {
			log.Error("exited", zap.Error(p.err))
		} else {
			log.Info("exited")
		}
		p.cutOff()
	})
}

// Terminate is SIGTERM. It does not wait for the process.
func (g *Gateway) Terminate() { g.current.Load().terminate() }

// Stop is Terminate, and waits for the process.
func (g *Gateway) Stop() {
	g.Terminate()
	<-g.current.Load().exited
}

// Kill is kill -9. Go cannot kill goroutines, so Kill takes away the process's network, disk and log, and then lets it
// shut down. Nothing that it does during that shutdown has an effect.
func (g *Gateway) Kill() {
	p := g.current.Load()
	p.killed.Store(true)
	p.cutOff()
	p.terminate()
}

// Pause is SIGSTOP as others see it; see [simnet.Process.Pause].
func (g *Gateway) Pause() (resume func()) { return g.current.Load().Pause() }

// Running reports whether a process has been started, and has neither exited nor been killed.
func (g *Gateway) Running() bool {
	p := g.current.Load()
	select {
	case <-p.exited:
		return false
	default:
		return !p.killed.Load()
	}
}

// Err returns the error with which the last process has exited, unless it was killed.
func (g *Gateway) Err() error {
	if p := g.current.Load(); !g.Running() && !p.killed.Load() {
		return p.err
	}
	return nil
}

// Backend returns the backend as handlers see it, or nil unless the gateway serves clients.
func (g *Gateway) Backend() backend.Backend {
	if b := g.current.Load().serving.Load(); b != nil && g.Running() {
		return *b
	}
	return nil
}

// Membership returns the gateway's view, if it serves clients. The only active gateway is its own controller.
func (g *Gateway) Membership() (_ backend.Membership, serving bool) {
	b := g.Backend()
	if gateways, ok := backend.As[backend.Gateways](b); ok {
		return gateways.Membership(), true
	}
	return backend.Membership{Self: g.ID, Controller: g.ID}, b != nil
}

// Warnings returns what the gateway's processes have logged as warnings and errors.
func (g *Gateway) Warnings() string { return g.warnings.String() }

// Call sends one request to this gateway, on a new connection from the clients' address.
func (g *Gateway) Call(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	conn, err := g.deployment.Clients.Dial(ctx, g.Address())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return rawclient.New(conn, "sim").Call(request)
}

func (g *Gateway) state() string {
	switch view, serving := g.Membership(); {
	case serving:
		return fmt.Sprintf("%v serves, with controller %d and %d brokers", g, view.Controller, len(view.Gateways))
	case g.Running():
		return fmt.Sprintf("%v waits", g)
	}
	return fmt.Sprintf("%v is down (error: %v)", g, g.Err())
}
