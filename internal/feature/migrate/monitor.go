package migrate

import (
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Handler serves the progress as /metrics and /readyz.
func (p *Progress) Handler() http.Handler {
	registry, mux := prometheus.NewRegistry(), http.NewServeMux()
	registry.MustRegister(prometheus.CollectorFunc(p.collect))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := p.Lag.Load().Ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}

func (p *Progress) collect(out chan<- prometheus.Metric) {
	emit := func(kind prometheus.ValueType, name, help string, value float64, labels prometheus.Labels) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc("kafka_gateway_migrate_"+name, help, nil, labels), kind, value)
	}
	emit(prometheus.CounterValue, "records_total", "Records that this run has copied.", float64(p.Records.Load()), nil)
	emit(prometheus.CounterValue, "bytes_total", "Bytes that this run has copied.", float64(p.Bytes.Load()), nil)
	lag := p.Lag.Load()
	if lag == nil {
		lag = &Lag{}
	}
	emit(prometheus.GaugeValue, "errors", "Problems that keep something from being copied.", float64(len(lag.Errors)), nil)
	emit(prometheus.GaugeValue, "commit_lag_seconds", "Time since the source had only the commits that the target has.", secondsSince(lag.Commits), nil)
	for _, t := range lag.Topics {
		topic := prometheus.Labels{"topic": t.Name}
		emit(prometheus.GaugeValue, "lag_records", "Offsets that were left to copy when the source was last reached.", float64(t.Offsets), topic)
		emit(prometheus.GaugeValue, "lag_seconds", "Time since the source had only the records that the target has.", secondsSince(t.Complete), topic)
	}
}

func secondsSince(t time.Time) float64 {
	if t.IsZero() {
		return math.Inf(1)
	}
	return time.Since(t).Seconds()
}
