package registry

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/iggykafka/gateway/internal/util/metric"
)

// metrics counts the requests that arrive at the listener, including those that it refuses.
type metrics struct {
	metric.Set
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
}

func newMetrics() *metrics {
	m := new(metrics)
	m.requests = m.Counters("registry_requests_total", "Requests to the schema registry, by HTTP status.", "route", "code")
	m.seconds = m.Histograms("registry_request_duration_seconds", "Duration of requests to the schema registry.",
		prometheus.ExponentialBuckets(0.001, 4, 8), "route")
	return m
}

// measure labels each request with the result of route, which must have few values.
func (m *metrics) measure(next http.Handler, route func(*http.Request) string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		labels := prometheus.Labels{"route": route(r)}
		defer prometheus.NewTimer(m.seconds.With(labels)).ObserveDuration()
		promhttp.InstrumentHandlerCounter(m.requests.MustCurryWith(labels), next).ServeHTTP(w, r)
	})
}
