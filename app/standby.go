package app

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/common/peer"
)

// restartDelay is the pause after a takeover that failed because Iggy was unreachable.
const restartDelay = time.Second

var errLeaseLost = errors.New("the lease is lost")

var errWrongSecret = errors.New("scale_out.secret_file: the controller has another secret; give every gateway a copy of the same file, or name the controller's in scale_out.second_secret_file")

// serveWithStandbys alternates between standing by and serving. Each term has a graph of its
// own, so a gateway that loses its lease keeps no connection and no cached state.
func (p program) serveWithStandbys(ctx context.Context, l loaded, log *zap.Logger, g *graph) error {
	if l.Groups.Coordinator == "memory" {
		log.Warn("consumer groups have to rejoin after every takeover; set groups.coordinator to durable to keep them")
	}
	for served := false; ; {
		again, err := p.serveTerm(ctx, l, log, g)
		served = served || errors.Is(err, errLeaseLost)
		if served && errors.Is(err, errWrongSecret) { // the next graph reads the file again
			again = true
			time.Sleep(restartDelay)
		}
		if !again {
			return err
		}
		log.Warn("the gateway returns as a standby", zap.Error(err))
		earlier := g.iggy
		if g, err = p.buildGraph(l, log); err != nil {
			return err
		}
		iggy.Succeed(g.iggy, earlier)
	}
}

// serveTerm stands by, and then serves until the lease is lost or the program has to end. The
// graph is stopped when it returns.
func (p program) serveTerm(ctx context.Context, l loaded, log *zap.Logger, g *graph) (again bool, err error) {
	stopping, err := p.standBy(ctx, log, g)
	switch {
	case stopping && err == nil:
		return false, p.stop(g.app, l.shutdownTimeout())
	case stopping && errors.Is(err, iggy.ErrWithdrawn):
		return false, nil
	case errors.Is(err, peer.ErrSecret):
		return false, l.cause(errWrongSecret)
	case !stopping && err != nil && (g.iggy.LeaseLost() || errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown)):
		time.Sleep(restartDelay)
		return true, cause(err)
	case err != nil:
		return false, l.cause(err)
	}
	if !g.iggy.LeaseLost() { // a slow start can outlast the lease
		if err = p.serveClients(ctx, l, log, g); err == nil || !g.iggy.LeaseLost() {
			return false, errors.Join(err, p.stop(g.app, l.shutdownTimeout()))
		}
	}
	if err := g.abandon(log, stopGrace+3*l.Iggy.RequestTimeout); err != nil {
		return false, err
	}
	return true, errLeaseLost
}

// standBy starts the graph, which returns once the gateway is active. stopping is true if a
// signal or the end of ctx came first. The start may have succeeded nevertheless.
func (p program) standBy(ctx context.Context, log *zap.Logger, g *graph) (stopping bool, err error) {
	started := make(chan error, 1)
	// fx would not undo a start whose context has ended.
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

// abandon stops a gateway that has lost its lease. It disconnects the clients without a drain,
// because only the next gateway can serve them.
func (g *graph) abandon(log *zap.Logger, within time.Duration) error {
	ended, end := context.WithCancel(context.Background())
	end()
	_ = g.server.Stop(ended) // it reports requests that have not returned yet

	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	err := g.app.Stop(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the gateway lost its lease and could not stop serving: %w", cause(err))
	}
	if err != nil {
		log.Warn("errors while stopping after the loss of the lease", zap.Error(cause(err)))
	}
	return nil
}
