package watchdog

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/health/problem"
)

var problemsMetric = prometheus.NewDesc("kafka_gateway_problems",
	"Partitions and gateways that have a problem, by its kind. `cluster health` names them, with the cause and the remedy.", []string{"kind"}, nil)

var saturationMetric = prometheus.NewDesc("kafka_gateway_log_dir_saturation",
	"Fraction of about the last 10 seconds in which a write to the embedded store's volume was waiting unusually long, from 0 to 1. Near 1, the volume limits throughput.", nil, nil)

// collector presents a list, and the saturation of the backend's volume, as metrics.
type collector struct {
	list  problem.Lister
	meter problem.Meter // may be nil
}

func (collector) Describe(descs chan<- *prometheus.Desc) {
	descs <- problemsMetric
	descs <- saturationMetric
}

func (c collector) Collect(metrics chan<- prometheus.Metric) {
	subjects := map[problem.Kind]int{}
	for _, p := range c.list.Problems(context.Background()) {
		subjects[p.Kind] += max(len(p.Partitions), 1)
	}
	for _, kind := range problem.Kinds {
		metrics <- prometheus.MustNewConstMetric(problemsMetric, prometheus.GaugeValue, float64(subjects[kind]), string(kind))
	}
	if c.meter != nil {
		level, _ := c.meter.Saturation()
		metrics <- prometheus.MustNewConstMetric(saturationMetric, prometheus.GaugeValue, level)
	}
}
