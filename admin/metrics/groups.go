package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/coordinator"
)

const ns = "kafka_gateway"

// groups collects the coordinator's group counts.
type groups struct {
	descriptions
	counter coordinator.Counter
	groups, members, bytes,
	rebalances *prometheus.Desc
}

func newGroups(c coordinator.Counter) *groups {
	g := &groups{counter: c}
	g.groups = g.declare("groups", "Consumer groups, by state.", "state")
	g.members = g.declare("group_members", "Members of all consumer groups.")
	g.bytes = g.declare("group_memory_bytes", "Memory used by consumer groups, limited by groups.memory_budget.")
	g.rebalances = g.declare("group_rebalances_total", "Completed rebalances across all groups.")
	return g
}

// descriptions are the metrics that a collector has declared.
type descriptions []*prometheus.Desc

func (all *descriptions) declare(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc(ns+"_"+name, help, labels, nil)
	*all = append(*all, d)
	return d
}

// Describe implements prometheus.Collector.
func (all descriptions) Describe(out chan<- *prometheus.Desc) {
	for _, d := range all {
		out <- d
	}
}

// states are reported even when no group is in them.
var states = []coordinator.State{
	coordinator.Empty, coordinator.PreparingRebalance, coordinator.CompletingRebalance, coordinator.Stable,
	coordinator.Assigning, coordinator.Reconciling, coordinator.NotReady,
}

// Collect implements prometheus.Collector.
func (g *groups) Collect(out chan<- prometheus.Metric) {
	counts := g.counter.Count()
	for _, state := range states {
		out <- gauge(g.groups, float64(counts.Groups[state]), string(state))
	}
	out <- gauge(g.members, float64(counts.Members))
	out <- gauge(g.bytes, float64(counts.Bytes))
	out <- prometheus.MustNewConstMetric(g.rebalances, prometheus.CounterValue, float64(counts.Rebalances))
}

func gauge(d *prometheus.Desc, value float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}
