package cleaner

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
	"github.com/iggykafka/gateway/internal/util/metric"
)

// reportInterval is the least time between two reports in the log. A store at its limit deletes all the time.
const reportInterval = time.Minute

// LimitReport logs and counts what a Limiter does. It outlives a reopening of the store. Only one goroutine
// at a time may use it, apart from the metrics and the methods Unmet and failed.
type LimitReport struct {
	Metrics metric.Set

	limitBytes, usedBytes, unmetNow prometheus.Gauge
	deletedBytes                    prometheus.Counter

	log      *zap.Logger
	failures rate.Sometimes
	loggedAt time.Time

	failing atomic.Bool // a change has failed during this check
	unmet   atomic.Pointer[sizelimit.Reason]

	limit, size int64
	trusted     bool // sizelimit.Plan.Trusted
	loggedUnmet sizelimit.Reason
	unlogged    map[string]deletion // by topic
}

// deletion sums up the deleted segments of a topic.
type deletion struct {
	segments int
	bytes    int64
	newest   int64 // timestamp
}

// NewLimitReport returns a report whose metrics are 0.
func NewLimitReport(log *zap.Logger) *LimitReport {
	r := &LimitReport{log: log, failures: rate.Sometimes{Interval: reportInterval}, unlogged: map[string]deletion{}}
	r.limitBytes = r.Metrics.Gauge("size_limit_bytes", "storage.size_limit in bytes. Present if that is set.")
	r.usedBytes = r.Metrics.Gauge("size_limit_used_bytes", "Size of the segments that count towards storage.size_limit.")
	r.unmetNow = r.Metrics.Gauge("size_limit_unmet", "1 if the store cannot keep storage.size_limit, 0 otherwise. The log says why.")
	r.deletedBytes = r.Metrics.Counter("size_limit_deleted_bytes_total", "Bytes that storage.size_limit has deleted before their retention ended.")
	r.unmet.Store(new(sizelimit.Reason))
	return r
}

// Unmet returns why the last check has not met the limit, if it has not.
func (r *LimitReport) Unmet() (_ sizelimit.Reason, unmet bool) {
	reason := *r.unmet.Load()
	return reason, reason != sizelimit.Reason{}
}

// deleted records that the limit has deleted bytes of one segment before their retention ended. newest is their
// largest timestamp.
func (r *LimitReport) deleted(topic string, bytes, newest int64) {
	if bytes > 0 {
		d := r.unlogged[topic]
		r.unlogged[topic] = deletion{segments: d.segments + 1, bytes: d.bytes + bytes, newest: max(d.newest, newest)}
		r.deletedBytes.Add(float64(bytes))
	}
}

// failed logs the error, if any, of a change to a partition. It skips an offline partition, whose failure has already
// been logged.
func (r *LimitReport) failed(p *partition.Log, err error) {
	if err != nil && !errors.Is(err, segment.ErrDeleted) && !errors.Is(err, context.Canceled) && p.Err() == nil {
		r.failing.Store(true)
		r.failures.Do(func() { p.ID().Logger(r.log).Warn("cannot apply storage.size_limit; will retry", storeerr.Field(err)) })
	}
}

// measured updates the metrics with the limit and the size of all segments.
func (r *LimitReport) measured(limit, size int64) {
	r.limit, r.size = limit, size
	r.limitBytes.Set(float64(limit))
	r.usedBytes.Set(float64(size))
}

// checked records the result of a check, and logs it if that is due. unmet is the zero value if the limit holds.
func (r *LimitReport) checked(limit, size int64, unmet sizelimit.Reason) {
	r.measured(limit, size)
	failing := r.failing.Swap(false)
	if failing {
		unmet = sizelimit.Failing
	}
	r.unmet.Store(&unmet)
	if unmet == (sizelimit.Reason{}) {
		r.unmetNow.Set(0)
	} else {
		r.unmetNow.Set(1)
	}
	if time.Since(r.loggedAt) >= reportInterval {
		r.flush()
	}
}

// flush logs what has happened since its last call.
func (r *LimitReport) flush() {
	for topic, d := range r.unlogged {
		r.loggedAt = time.Now()
		r.log.Warn("storage.size_limit has deleted records before their retention ended", zap.String("topic", topic),
			zap.Int("segments", d.segments), zap.Int64("bytes", d.bytes), zap.Time("newest", time.UnixMilli(d.newest)))
	}
	clear(r.unlogged)
	reason, unmet := r.Unmet()
	if reason == r.loggedUnmet {
		return
	}
	r.loggedAt = time.Now()
	r.loggedUnmet = reason
	if !unmet {
		r.log.Info("storage.size_limit is met again")
	} else {
		r.log.Error("storage.size_limit cannot be met: "+reason.Cause+"; "+reason.Remedy, zap.Int64("limit", r.limit), zap.Int64("size", r.size))
	}
}
