package app

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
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
