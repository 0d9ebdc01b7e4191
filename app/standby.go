package app

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/scaleout/active"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/schemas/registry"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file runs a gateway that shares its Iggy streams with other gateways (iggy.standby or
// scale_out.enabled). Such a gateway may serve clients only while it holds a lease, which is a
// time-limited lock stored in Iggy. Until it gets the lease, it is a standby. A "term" is one cycle
// of waiting for the lease and serving until it is lost.

// restartDelay is the pause after a takeover that failed because Iggy was unreachable.
const restartDelay = time.Second

// standbyPoll is the interval at which a gateway under systemd checks whether it has become a standby.
const standbyPoll = time.Second

var errLeaseLost = errors.New("the lease is lost")

// errWrongSecret means that the controller, the gateway that coordinates the others with scale-out,
// rejected this gateway's secret. Gateways authenticate each other with a shared secret.
var errWrongSecret = errors.New("scale_out.secret_file: the controller has another secret; give every gateway a copy of the same file, or name the controller's in scale_out.second_secret_file")

// needsLease reports whether the gateway shares its Iggy streams with others.
func (c Config) needsLease() bool { return c.Iggy.Standby || c.ScaleOut.Enabled }

// term is the gateway of one term.
type term struct {
	*graph
	iggy *iggy.Store // nil with another backend
}

func (p program) buildTerm(l loaded, log *zap.Logger) (term, error) {
	var store *iggy.Store
	g, err := p.buildGraph(l, log, fx.Populate(fx.Annotate(&store, fx.ParamTags(`optional:"true"`))))
	return term{g, store}, err
}

// serveWithStandbys runs one term after another, until the program has to exit. Each term has a new
// graph, which is the gateway's fx application, so a gateway that loses its lease keeps no
// connection and no cached state.
func (p program) serveWithStandbys(ctx context.Context, l loaded, log *zap.Logger) error {
	// These outlive a term: the secrets with which gateways authenticate each other, the settings that
	// must be equal on all gateways, and the listeners of the admin pages and the schema registry.
	l.secrets, l.shared = new(active.Secrets), new(iggy.SharedSettings)
	pages, schemas := new(admin.Endpoint), new(registry.Endpoint)
	defer func() { _ = pages.Close(context.WithoutCancel(ctx)) }() // nothing is lost if that fails
	defer func() { _ = schemas.Close(context.WithoutCancel(ctx)) }()
	p.modules = []fx.Option{fx.Options(p.modules...), fx.Supply(pages, schemas)}

	g, err := p.buildTerm(l, log)
	if err != nil {
		return err
	}
	if g.iggy == nil { // other backends have no lease
		return p.serveOnce(ctx, l, log, g.graph)
	}
	if l.Groups.Coordinator == "memory" {
		log.Warn("consumer groups have to rejoin after every takeover; set groups.coordinator to durable to keep them")
	}
	for hasServed := false; ; {
		again, err := p.serveTerm(ctx, l, log, g)
		hasServed = hasServed || errors.Is(err, errLeaseLost)
		// A wrong secret is fatal only if this gateway has never served. Otherwise, keep retrying.
		if hasServed && errors.Is(err, errWrongSecret) { // the next term reads the secret file again
			again = true
			time.Sleep(restartDelay)
		}
		if !again {
			return err
		}
		log.Warn("the gateway returns as a standby", zap.Error(err))
		p.service.Starting()
		earlier := g.iggy
		if g, err = p.buildTerm(l, log); err != nil {
			return err
		}
		// The earlier store is closed, so the new one need not wait for its leases to expire.
		iggy.InheritLeases(g.iggy, earlier)
	}
}

// serveTerm waits for the lease, and then serves until the lease is lost or the program has to
// exit. again reports whether another term should follow. When serveTerm returns, g is no longer
// running.
func (p program) serveTerm(ctx context.Context, l loaded, log *zap.Logger, g term) (again bool, err error) {
	stopping, err := p.standBy(ctx, log, g)
	switch {
	case stopping && err == nil: // asked to exit, but the start had already succeeded
		return false, p.stop(g.app, l.shutdownTimeout())
	case stopping && errors.Is(err, iggy.ErrWithdrawn): // asked to exit while still a standby
		return false, nil
	case errors.Is(err, peer.ErrSecret):
		return false, l.cause(errWrongSecret) // cause adds where the named configuration key was set
	case !stopping && err != nil && (g.iggy.LeaseLost() || errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown)):
		// The start failed because the lease was lost or Iggy did not respond, so try again.
		time.Sleep(restartDelay)
		return true, rootCause(err)
	case err != nil:
		return false, l.cause(err)
	}
	if !g.iggy.LeaseLost() { // a slow start can outlast the lease
		if err = p.serveClients(ctx, l, log, g.graph); err == nil || !g.iggy.LeaseLost() {
			return false, errors.Join(err, p.stop(g.app, l.shutdownTimeout()))
		}
	}
	// The lease is lost. Stopping may have to wait for a few requests to Iggy to time out.
	if err := g.abandon(log, closeTimeout+3*l.Iggy.RequestTimeout); err != nil {
		return false, err
	}
	return true, errLeaseLost
}

// standBy starts the fx application, which blocks until the gateway holds the lease. stopping is
// true if a signal arrived or ctx ended first. The gateway then withdraws its claim to the lease,
// but the start may have succeeded nevertheless, in which case err is nil.
func (p program) standBy(ctx context.Context, log *zap.Logger, g term) (stopping bool, err error) {
	if p.service.Enabled() {
		defer p.reportStandby(g.iggy)()
	}
	started := make(chan error, 1)
	// Do not let ctx cancel the start: fx would then fail to stop the modules already started.
	go func() { started <- g.app.Start(context.WithoutCancel(ctx)) }()
	select {
	case err := <-started:
		return false, err
	case s := <-p.signals:
		log.Info("stopping", zap.Stringer("signal", s))
	case <-ctx.Done():
	}
	g.iggy.Withdraw()
	select {
	case err := <-started:
		return true, err
	case <-p.signals:
		return true, errSecondSignal
	}
}

// reportStandby tells systemd that the start is complete once the store could take over, because a
// standby may never serve. It returns a function that ends the polling.
func (p program) reportStandby(store *iggy.Store) (stop func()) {
	report := sync.OnceFunc(func() { p.service.Ready("standby") })
	return tasks.Repeat(standbyPoll, func() {
		if store.Following() {
			report()
		}
	})
}

// abandon stops a gateway that has lost its lease. It disconnects the clients without draining
// their in-flight requests, because only the next holder of the lease can serve them.
func (g *graph) abandon(log *zap.Logger, within time.Duration) error {
	expired, expire := context.WithCancel(context.Background())
	expire()
	_ = g.server.Stop(expired) // an expired context skips the drain; the error only reports unfinished requests

	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	err := g.app.Stop(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the gateway lost its lease and could not stop serving: %w", rootCause(err))
	}
	if err != nil {
		log.Warn("errors while stopping after the loss of the lease", zap.Error(rootCause(err)))
	}
	return nil
}
