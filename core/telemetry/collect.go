package telemetry

import "github.com/prometheus/client_golang/prometheus"

// The reasons why series are left out.
const (
	reasonUnreadable = "unreadable" // names or labels that cannot be shown
	reasonLimit      = "limit"      // max_client_series or max_series
	reasonType       = "type"       // a counter for one client, a gauge for another
)

func newDropped() *prometheus.CounterVec {
	dropped := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "kafka_gateway", Name: "client_telemetry_dropped_series_total",
		Help: "Series pushed by clients that were dropped, by reason.",
	}, []string{"reason"})
	for _, reason := range []string{reasonUnreadable, reasonLimit, reasonType} {
		dropped.WithLabelValues(reason)
	}
	return dropped
}

var (
	clientsDesc = prometheus.NewDesc("kafka_gateway_client_telemetry_clients",
		"Clients that have requested a telemetry subscription (KIP-714).", nil, nil)
	seriesDesc = prometheus.NewDesc("kafka_gateway_client_telemetry_series",
		"Series pushed by clients that are currently retained.", nil, nil)
)

// Describe implements prometheus.Collector. It sends no descriptions, because the clients decide which metrics exist.
func (s *Store) Describe(chan<- *prometheus.Desc) {}

// Collect sends the last values of every client.
func (s *Store) Collect(out chan<- prometheus.Metric) {
	for _, m := range s.shown() {
		out <- m
	}
	s.dropped.Collect(out)
}

// shown returns a snapshot of the exported metrics, so that Collect can send them without holding the lock.
func (s *Store) shown() []prometheus.Metric {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire(s.now())
	shown := make([]prometheus.Metric, 0, s.series+2)
	for _, c := range s.clients {
		for _, one := range c.series {
			shown = append(shown, one.metric)
		}
	}
	return append(shown,
		prometheus.MustNewConstMetric(clientsDesc, prometheus.GaugeValue, float64(len(s.clients))),
		prometheus.MustNewConstMetric(seriesDesc, prometheus.GaugeValue, float64(s.series)))
}
