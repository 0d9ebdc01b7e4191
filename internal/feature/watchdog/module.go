package watchdog

import (
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/problem"
)

// Module watches the chosen backend. Its hooks follow the backend's, so it runs only while that is open.
var Module = fx.Module("watchdog", fx.Provide(func(p params) problem.Wrap {
	return func(store backend.Backend) (backend.Backend, error) {
		var self int32
		if p.Node != nil {
			self = p.Node.ID
		}
		w := newWatchdog(store, self, p.Peers)
		p.Lifecycle.Append(fx.StartStopHook(w.start, w.tasks.Stop))
		if p.Metrics == nil {
			return newWatched(store, w), nil
		}
		return newWatched(store, w), p.Metrics.Register(collector{w})
	}
}))

type params struct {
	fx.In
	Lifecycle fx.Lifecycle
	Node      *settings.Node        `optional:"true"`
	Peers     *peer.Node            `optional:"true"`
	Metrics   prometheus.Registerer `optional:"true"`
}
