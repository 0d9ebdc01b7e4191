package metrics

import (
	"cmp"
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/topics/traffic"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// topicTraffic collects the traffic of the busiest topics, while the store is running.
type topicTraffic struct {
	descriptions
	meter     *traffic.Meter
	maxTopics int
	gate      *tasks.Gate

	records, bytes, omitted *prometheus.Desc
}

func newTopicTraffic(m *traffic.Meter, maxTopics int, g *tasks.Gate) *topicTraffic {
	t := &topicTraffic{meter: m, maxTopics: maxTopics, gate: g}
	t.records = t.declare("topic_records_total",
		"Records that this gateway has accepted from clients (in) or sent to them (out), by topic and direction.", "topic", "direction")
	t.bytes = t.declare("topic_bytes_total",
		"Bytes of the record batches that this gateway has accepted from clients (in) or sent to them (out), by topic and direction.", "topic", "direction")
	t.omitted = t.declare("traffic_omitted_topics", "Topics whose traffic is omitted because metrics.traffic_topics_max was reached.")
	return t
}

// Collect implements prometheus.Collector.
func (t *topicTraffic) Collect(out chan<- prometheus.Metric) {
	ctx, leave, ok := t.gate.Enter(context.Background())
	if !ok {
		return
	}
	defer leave()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	totals := t.meter.Totals(ctx)
	slices.SortFunc(totals, func(a, b traffic.Total) int {
		return cmp.Or(cmp.Compare(b.RecentBytes, a.RecentBytes), cmp.Compare(b.BytesIn+b.BytesOut, a.BytesIn+a.BytesOut), cmp.Compare(a.Topic, b.Topic))
	})
	shown := totals[:min(len(totals), max(t.maxTopics, 0))]
	out <- gauge(t.omitted, float64(len(totals)-len(shown)))
	for _, total := range shown {
		count := func(d *prometheus.Desc, n int64, direction string) {
			out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), total.Topic, direction)
		}
		count(t.records, total.RecordsIn, "in")
		count(t.records, total.RecordsOut, "out")
		count(t.bytes, total.BytesIn, "in")
		count(t.bytes, total.BytesOut, "out")
	}
}
