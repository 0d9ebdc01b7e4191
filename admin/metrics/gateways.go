package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/admin/internal/survey"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// scaleOut reports this gateway's role among several. As in Kafka, only the controller
// reports figures of the whole cluster, so that sums over all gateways are right.
type scaleOut struct {
	descriptions
	gateways backend.Gateways
	store    store
	running  *tasks.Gate
	moves    survey.Moves

	controller, members, led, leaderless, moved *prometheus.Desc
}

func newScaleOut(g backend.Gateways, s store, running *tasks.Gate) *scaleOut {
	m := &scaleOut{gateways: g, store: s, running: running}
	m.controller = m.declare("scale_out_controller", "1 on the controller, 0 on the other gateways. Present with scale_out.enabled.")
	m.members = m.declare("scale_out_gateways", "Active gateways that accept clients. Only the controller reports it.")
	m.led = m.declare("scale_out_led_partitions", "Partitions that this gateway leads.")
	m.leaderless = m.declare("scale_out_leaderless_partitions", "Partitions without a leader. Only the controller reports it.")
	m.moved = m.declare("scale_out_partition_moves_total",
		"Partitions that had another leader than at the previous scrape. Every gateway counts all partitions, so take the maximum instead of the sum.")
	return m
}

// Collect implements prometheus.Collector.
func (s *scaleOut) Collect(out chan<- prometheus.Metric) {
	ctx, leave, ok := s.running.Enter(context.Background())
	if !ok {
		out <- gauge(s.controller, 0)
		return
	}
	defer leave()
	m := s.gateways.Membership()
	isController := m.Controller == m.Self
	if isController {
		out <- gauge(s.controller, 1)
		out <- gauge(s.members, float64(len(m.Gateways)))
	} else {
		out <- gauge(s.controller, 0)
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	topics, err := s.store.AllTopics(ctx)
	if err != nil {
		return
	}
	out <- prometheus.MustNewConstMetric(s.moved, prometheus.CounterValue, float64(s.moves.Observe(s.gateways, topics)))
	counts := survey.CountLed(s.gateways, topics)
	out <- gauge(s.led, float64(counts[m.Self]))
	if isController {
		out <- gauge(s.leaderless, float64(counts[backend.NoGateway]))
	}
}
