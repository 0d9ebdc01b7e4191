// Package metric declares the gateway's Prometheus metrics.
package metric

import "github.com/prometheus/client_golang/prometheus"

// Set creates metrics, and is the prometheus.Collector of all of them. It puts "kafka_gateway_"
// before their names. The zero value is empty. Create all metrics before registering it.
type Set struct{ all []prometheus.Collector }

const namespace = "kafka_gateway"

func add[C prometheus.Collector](s *Set, c C) C {
	s.all = append(s.all, c)
	return c
}

// Counter creates a counter.
func (s *Set) Counter(name, help string) prometheus.Counter {
	return add(s, prometheus.NewCounter(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}))
}

// Counters creates a counter with labels.
func (s *Set) Counters(name, help string, labels ...string) *prometheus.CounterVec {
	return add(s, prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, labels))
}

// CounterFunc creates a counter whose value is read at each scrape.
func (s *Set) CounterFunc(name, help string, value func() float64) {
	add(s, prometheus.NewCounterFunc(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, value))
}

// Gauge creates a gauge.
func (s *Set) Gauge(name, help string) prometheus.Gauge {
	return add(s, prometheus.NewGauge(prometheus.GaugeOpts{Namespace: namespace, Name: name, Help: help}))
}

// Gauges creates a gauge with labels.
func (s *Set) Gauges(name, help string, labels ...string) *prometheus.GaugeVec {
	return add(s, prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: namespace, Name: name, Help: help}, labels))
}

// GaugeFunc creates a gauge whose value is read at each scrape. labels may be nil.
func (s *Set) GaugeFunc(name, help string, labels prometheus.Labels, value func() float64) {
	add(s, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: namespace, Name: name, Help: help, ConstLabels: labels}, value))
}

// BoolFunc creates a gauge that is 1 if a condition holds at the scrape, and 0 otherwise.
func (s *Set) BoolFunc(name, help string, holds func() bool) {
	s.GaugeFunc(name, help, nil, func() float64 {
		if holds() {
			return 1
		}
		return 0
	})
}

// Histograms creates a histogram with labels.
func (s *Set) Histograms(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	return add(s, prometheus.NewHistogramVec(prometheus.HistogramOpts{Namespace: namespace, Name: name, Help: help, Buckets: buckets}, labels))
}

// Register registers all metrics or none. It does nothing if reg is nil.
func (s *Set) Register(reg prometheus.Registerer) error {
	if reg == nil {
		return nil
	}
	return reg.Register(s)
}

// Describe implements prometheus.Collector.
func (s *Set) Describe(out chan<- *prometheus.Desc) {
	for _, c := range s.all {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector.
func (s *Set) Collect(out chan<- prometheus.Metric) {
	for _, c := range s.all {
		c.Collect(out)
	}
}
