// Package monitor presents the verdict of a run as metrics and a readiness probe.
//
// It decides nothing. It measures the lag from the times in the last verdict to the present. So a run that hangs, or
// that waits for a side, becomes unhealthy even though it publishes no new verdict.
package monitor

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
)

// Progress holds a run's counters and its latest verdict. It may be read while the run changes it.
type Progress struct {
	// Records and Bytes count what this run has copied.
	Records, Bytes atomic.Int64
	// Remaining estimates the source offsets that are left. It can be negative.
	Remaining atomic.Int64
	// Verdict is nil until the run has compared both sides.
	Verdict atomic.Pointer[assess.Verdict]
}

// Ready returns nil if everything is being copied, and nothing is more than a minute behind.
func (p *Progress) Ready() error {
	v := p.Verdict.Load()
	if v == nil {
		return errors.New("the run is starting")
	}
	return v.Healthy(time.Now())
}

// Handler serves the progress as /metrics and /readyz.
func (p *Progress) Handler() http.Handler {
	registry, mux := prometheus.NewRegistry(), http.NewServeMux()
	registry.MustRegister(prometheus.CollectorFunc(p.Collect))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := p.Ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}

// Collect sends the metrics.
func (p *Progress) Collect(out chan<- prometheus.Metric) {
	emit := func(kind prometheus.ValueType, name, help string, value float64, labels prometheus.Labels) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc("kafka_gateway_migrate_"+name, help, nil, labels), kind, value)
	}
	emit(prometheus.CounterValue, "records_total", "Records that this run has copied.", float64(p.Records.Load()), nil)
	emit(prometheus.CounterValue, "bytes_total", "Bytes that this run has copied.", float64(p.Bytes.Load()), nil)
	v := p.Verdict.Load()
	if v == nil {
		v = &assess.Verdict{}
	}
	n := v.Count(time.Now())
	for _, gauge := range []struct {
		name, help string
		value      int
	}{
		{"errors", "Problems that keep something from being copied.", n.Errors},
		{"differences", "Topics, commits, ACLs, quotas, users and configs that differ from the source's, and topics that the source has deleted.", n.Differences},
		{"stale_topics", "Topics whose copy lacks records of the source, or has keys that the source has deleted.", n.StaleTopics},
		{"vanished_topics", "Topics that the source has deleted, and whose copy is kept.", n.VanishedTopics},
		{"unknown_topics", "Topics for which the run cannot tell whether the copy is right.", n.UnknownTopics},
		{"unknown_groups", "Groups whose offsets cannot be read or committed.", n.UnknownGroups},
		{"skipped_groups", "Groups whose commits are not copied, such as those that are active on the target.", n.SkippedGroups},
	} {
		emit(prometheus.GaugeValue, gauge.name, gauge.help, float64(gauge.value), nil)
	}
	emit(prometheus.GaugeValue, "commit_lag_seconds", "Time since the source had only the commits that the target has.", secondsSince(v.CommitsAsOf), nil)
	for _, t := range v.Topics {
		if topic := (prometheus.Labels{"topic": t.Name}); !t.Finished {
			emit(prometheus.GaugeValue, "lag_records", "Offsets that were left to copy when the source was last reached.", float64(t.Lag), topic)
			emit(prometheus.GaugeValue, "lag_seconds", "Time since the source had only the records that the target has.", secondsSince(t.RecordsAsOf), topic)
		}
	}
}

func secondsSince(t time.Time) float64 {
	t = assess.CorrectTime(t, time.Now())
	if t.IsZero() {
		return math.Inf(1)
	}
	return time.Since(t).Seconds()
}
