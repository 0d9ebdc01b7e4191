// Package fullnessmetric exports how full the shared limits are, as one gauge.
package fullnessmetric

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/health/fullness"
)

const (
	name = "kafka_gateway_limit_used_ratio"
	help = "How much of a limit that all clients share is used, from 0 to 1: group_memory, groups, committed_offsets, offsets_memory, share_groups, registry_versions or registry_bytes."
)

type collector struct {
	reporter fullness.Reporter
	descs    map[fullness.Limit]*prometheus.Desc
}

// New returns the collector of a reporter's limits. Each limit is a constant label, so that a
// registry accepts several collectors of the gauge.
func New(reporter fullness.Reporter, limits ...fullness.Limit) prometheus.Collector {
	c := collector{reporter: reporter, descs: map[fullness.Limit]*prometheus.Desc{}}
	for _, limit := range limits {
		c.descs[limit] = prometheus.NewDesc(name, help, nil, prometheus.Labels{"limit": string(limit)})
	}
	return c
}

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	ratios := c.reporter.Fullness()
	for limit, desc := range c.descs {
		if ratio, known := ratios[limit]; known {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, ratio)
		}
	}
}
