package fetch

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/groups/share"
)

// Module adds the handler to the gateway. It registers the metrics of fetch sessions if a
// prometheus.Registerer is provided.
//
// Module also provides share.BuiltinFetch, which share groups require. So share groups
// are off if a plugin replaces this module. Otherwise, ShareFetch would let clients bypass the
// rules that the plugin applies to Fetch.
var Module = fx.Provide(provide)

type params struct {
	fx.In
	Lifecycle fx.Lifecycle
	Backend   backend.Backend
	Limits    settings.Fetch
	Metrics   prometheus.Registerer `optional:"true"`
}

func provide(p params) (_ handler.Out, _ share.BuiltinFetch, err error) {
	sessions := newCache()
	p.Lifecycle.Append(fx.StopHook(sessions.clear))
	if p.Metrics != nil {
		err = registerMetrics(p.Metrics, sessions)
	}
	h := newHandler(p.Backend, p.Limits, sessions)
	return handler.Out{Handler: h}, share.BuiltinFetch{Handler: h}, err
}

func registerMetrics(reg prometheus.Registerer, sessions *cache) error {
	return errors.Join(
		reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kafka_gateway_fetch_sessions", Help: "Fetch sessions in the cache.",
		}, func() float64 { return float64(sessions.stats().sessions) })),
		reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kafka_gateway_fetch_session_partitions", Help: "Partitions in all fetch sessions.",
		}, func() float64 { return float64(sessions.stats().partitions) })),
		reg.Register(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "kafka_gateway_fetch_session_evictions_total", Help: "Fetch sessions evicted because they were unused or the cache was full.",
		}, func() float64 { return float64(sessions.stats().evictions) })),
	)
}
