package metrics

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// storeTimeout limits one scan of the store, because an Iggy server may be slow.
// Whatever is not read by then is omitted.
const storeTimeout = 2 * time.Second

// stored collects the metrics that need a scan of the store: topics with their sizes,
// disk space and lag. Scrapes within the interval share one scan. It reports nothing
// unless the store is running.
type stored struct {
	descriptions
	store  store
	shares shares
	live   liveGroups
	ages   *lag.Ages // nil if none are known
	config Config
	gate   tasks.Gate

	mu     sync.Mutex
	last   found
	failed int
	used   recency
	sizes  sizes

	topics, partitions, size, total, usable, omitted, took, errors *prometheus.Desc
}

func newStored(s store, c Config) *stored {
	m := &stored{store: s, config: c}
	m.topics = m.declare("topics", "Topics.")
	m.partitions = m.declare("partitions", "Partitions of all topics.")
	m.size = m.declare("topic_size_bytes", "Stored bytes of all partitions of a topic, for the metrics.traffic_topics_max largest topics.", "topic")
	m.total = m.declare("log_dir_bytes", "Total size of the volume that holds the logs, if known.")
	m.usable = m.declare("log_dir_usable_bytes", "Free space on the volume that holds the logs, if known.")
	m.omitted = m.declare("consumer_lag_omitted_groups",
		"Groups whose lag is omitted because metrics.lag_series_max was reached, the scan timed out, a partition or its leader did not respond, or the name exceeds 256 bytes.")
	m.took = m.declare("store_look_duration_seconds", "Duration of the last scan of topics and committed offsets for metrics.")
	m.errors = m.declare("store_look_errors_total", "Scans of topics and committed offsets that failed or timed out.")
	return m
}

// Collect implements prometheus.Collector.
func (s *stored) Collect(out chan<- prometheus.Metric) {
	f, failed, ok := s.look()
	if !ok {
		return
	}
	out <- prometheus.MustNewConstMetric(s.errors, prometheus.CounterValue, float64(failed))
	out <- gauge(s.took, f.took.Seconds())
	if f.cluster {
		out <- gauge(s.topics, float64(f.topics))
		out <- gauge(s.partitions, float64(f.partitions))
		out <- gauge(s.omitted, float64(f.lags.omitted))
	}
	for _, t := range f.sizes {
		out <- gauge(s.size, float64(t.bytes), t.topic)
	}
	if f.dir != nil && f.dir.Total >= 0 {
		out <- gauge(s.total, float64(f.dir.Total))
	}
	if f.dir != nil && f.dir.Usable >= 0 {
		out <- gauge(s.usable, float64(f.dir.Usable))
	}
}

// gatherer returns a registry's metrics, including this collector's, and the
// lags of the last scan.
func (s *stored) gatherer(r prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := r.Gather()
		for _, lags := range s.lags().families() {
			families = addFamily(families, lags)
		}
		return families, err
	})
}

// text returns the lags of the last scan in the Prometheus text format.
func (s *stored) text() []byte { return s.lags().text }

// lags returns the lags of the last scan, or none if the store is not running.
func (s *stored) lags() lags {
	_, leave, ok := s.gate.Enter(context.Background())
	if !ok {
		return lags{}
	}
	defer leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last.lags
}

// look returns the cached scan, or runs a new one if that is older than the interval. It also returns how many scans
// have failed so far, and false if the store is not running.
func (s *stored) look() (found, int, bool) {
	ctx, leave, ok := s.gate.Enter(context.Background())
	if !ok {
		return found{}, 0, false
	}
	defer leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last.at.IsZero() || time.Since(s.last.at) >= s.config.LagInterval {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		s.last = s.find(ctx)
		if s.last.err != nil {
			s.failed++
		}
	}
	return s.last, s.failed, true
}
