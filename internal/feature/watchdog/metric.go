package watchdog

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/common/problem"
)

var problemsMetric = prometheus.NewDesc("kafka_gateway_problems",
	"Partitions and gateways that have a problem, by its kind. `cluster health` names them, with the cause and the remedy.", []string{"kind"}, nil)

// collector presents a list as a metric.
type collector struct{ list problem.Lister }

func (collector) Describe(descs chan<- *prometheus.Desc) { descs <- problemsMetric }

func (c collector) Collect(metrics chan<- prometheus.Metric) {
	subjects := map[problem.Kind]int{}
	for _, p := range c.list.Problems(context.Background()) {
		subjects[p.Kind] += max(len(p.Partitions), 1)
	}
	for _, kind := range problem.Kinds {
		metrics <- prometheus.MustNewConstMetric(problemsMetric, prometheus.GaugeValue, float64(subjects[kind]), string(kind))
	}
}
