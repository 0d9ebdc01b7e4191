package app

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/internal/util/metric"
)

// newRegistry returns a registry with the Go, process and build metrics. Modules add their own.
// Each gateway has a separate registry, so that a test can run several gateways.
func newRegistry() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		buildInfo(),
	)
	return registry
}

// fallbackMetrics returns placeholders for the metrics iggy_up and role. /metrics shows them while
// the Iggy backend has not registered the real ones. That is the case until the backend has reached
// the server, and after it has lost its lease (the lock in Iggy that lets this gateway serve). store
// is nil with another backend.
func (l loaded) fallbackMetrics(store *iggy.Store) (prometheus.Gatherer, error) {
	var set metric.Set
	if store != nil {
		set.Gauge("iggy_up", "1 if the Iggy server is responding, 0 otherwise.")
	}
	if store != nil && (l.Iggy.Standby || l.ScaleOut.Enabled) {
		role := set.Gauges("role", "1 for the gateway's current role, active or standby, and 0 for the other. Present with iggy.standby.", "role")
		role.WithLabelValues("active").Set(0)
		role.WithLabelValues("standby").Set(1)
	}
	registry := prometheus.NewRegistry()
	return registry, set.Register(registry)
}

// buildInfo returns a gauge that is always 1, with the versions in its labels.
func buildInfo() prometheus.Collector {
	build := readBuild()
	labels := prometheus.Labels{"version": buildVersion(build), "revision": "unknown", "goversion": build.GoVersion}
	for _, s := range build.Settings {
		if s.Key == "vcs.revision" {
			labels["revision"] = s.Value
		}
	}
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: "kafka_gateway", Name: "build_info",
		Help:        "Always 1. The labels give the gateway's version, revision and Go version.",
		ConstLabels: labels,
	})
	info.Set(1)
	return info
}
