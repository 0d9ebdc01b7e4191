package stored

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// This file counts and logs the reads that an Iggy server fails. Readers wait for
// such messages, so nothing else shows an operator why they make no progress.

// logInterval is the time between two log lines about one partition.
const logInterval = time.Minute

// FailedReads counts the failed reads of all partitions. It is safe for concurrent use.
type FailedReads struct {
	log   *zap.Logger
	count atomic.Int64

	mu       sync.Mutex
	loggedAt map[failingPartition]time.Time
}

type failingPartition struct {
	topic driver.Topic
	id    uint32
}

// NewFailedReads returns a count of zero.
func NewFailedReads(log *zap.Logger) *FailedReads {
	return &FailedReads{log: log, loggedAt: map[failingPartition]time.Time{}}
}

// Count returns the number of failed reads.
func (r *FailedReads) Count() int64 { return r.count.Load() }

// Record counts a failed read, and logs it unless the partition was logged recently.
func (r *FailedReads) Record(t driver.Topic, id uint32) {
	r.count.Add(1)
	if !r.due(failingPartition{t, id}) {
		return
	}
	r.log.Error("the Iggy server fails to read stored messages, so their readers wait; see the server's log, and \"Failed reads\" in docs/troubleshooting/recovery.md",
		zap.String("stream", t.Stream), zap.String("topic", t.Name), zap.Uint32("partition", id))
}

// due reports whether a partition's failure should be logged now, and if so notes the time.
func (r *FailedReads) due(p failingPartition) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.loggedAt[p]) < logInterval {
		return false
	}
	maps.DeleteFunc(r.loggedAt, func(_ failingPartition, at time.Time) bool { return time.Since(at) >= logInterval })
	r.loggedAt[p] = time.Now()
	return true
}

type expectedKey struct{}

// ExpectFailure returns a context whose failed reads are neither counted nor logged. It is for polls whose failure is
// already known, and makes no reader wait.
func ExpectFailure(ctx context.Context) context.Context {
	return context.WithValue(ctx, expectedKey{}, true)
}

func failureExpected(ctx context.Context) bool { return ctx.Value(expectedKey{}) != nil }

// Watch wraps d so that each driver.ErrFailedRead of a poll is recorded, unless its context is from ExpectFailure.
func (r *FailedReads) Watch(d driver.Driver) driver.Driver { return watched{d, r} }

type watched struct {
	driver.Driver
	recorder *FailedReads
}

func (w watched) Poll(ctx context.Context, t driver.Topic, id uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := w.Driver.Poll(ctx, t, id, from, count)
	if errors.Is(err, driver.ErrFailedRead) && !failureExpected(ctx) {
		w.recorder.Record(t, id)
	}
	return polled, err
}
