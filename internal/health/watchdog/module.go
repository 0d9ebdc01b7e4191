package watchdog

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// Module watches the chosen backend, the dispatcher and the server. Its hooks follow the backend's,
// so it runs only while that is open.
var Module = fx.Module("watchdog", fx.Provide(
	func(p params) problem.Wrap { return p.wrap },
	func() *problem.Conditions { return new(problem.Conditions) },
	capability[problem.RequestObserver], capability[problem.ConnectionObserver],
))

type params struct {
	fx.In
	Lifecycle  fx.Lifecycle
	Conditions *problem.Conditions
	Node       *settings.Node        `optional:"true"`
	Peers      *peer.Node            `optional:"true"`
	Metrics    prometheus.Registerer `optional:"true"`
	Log        *zap.Logger           `optional:"true"`
}

func (p params) wrap(store backend.Backend, decorated bool) (backend.Backend, error) {
	var self int32
	if p.Node != nil {
		self = p.Node.ID
	}
	w := newWatchdog(store, decorated, self, p.ask)
	w.conditions.others = p.Conditions
	if p.Log != nil {
		w.calls.log = p.Log
	}
	p.Lifecycle.Append(fx.StartStopHook(w.start, w.tasks.Stop))
	if p.Peers != nil {
		listProblems.Handle(p.Peers, func(ctx context.Context, _ peer.Empty) ([]problem.Problem, error) { return w.Problems(ctx), nil })
	}
	if p.Metrics == nil {
		return newWatched(store, w), nil
	}
	return newWatched(store, w), p.Metrics.Register(collector{w, w.meter})
}

func (p params) ask(ctx context.Context, address string) ([]problem.Problem, error) {
	if p.Peers == nil {
		return nil, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return listProblems.Call(ctx, p.Peers, address, peer.Empty{})
}

// capability returns nil if a program has replaced the backend.
func capability[T any](b backend.Backend) T {
	found, _ := backend.As[T](b)
	return found
}
