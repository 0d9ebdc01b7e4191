package copier

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// link connects one worker with the outside. All three steps of the worker use it.
type link struct {
	// The worker's own clients.
	source, target *cluster.Cluster
	// briefRetries has the same two clients, but they retry a failing partition only briefly, so that it does not hold
	// up the worker's other partitions.
	briefRetries observe.Comparer

	// What all workers share.
	stateLog *state.Log        // the state topic
	limiter  *rate.Limiter     // limits the bytes per second; nil if there is no limit
	progress *monitor.Progress // the counters that the user sees
}

func newLink(clusters *pair.Pair, config Config, limiter *rate.Limiter) (*link, error) {
	source, target, err := clusters.CloneBoth()
	if err != nil {
		return nil, err
	}
	return &link{
		source: source,
		target: target,
		briefRetries: observe.Comparer{
			Source: source.WithRetryLimit(config.RetryLimit),
			Target: target.WithRetryLimit(config.RetryLimit),
		},
		stateLog: clusters.StateLog,
		limiter:  limiter,
		progress: config.Progress,
	}, nil
}

// throttleAndStore must precede each write to the target. It waits until the rate limit allows the write's bytes, and
// then stores the entries that announce the write. If the run is killed during the write, the next run finds them.
func (l *link) throttleAndStore(ctx context.Context, bytes int, entries []state.Entry) error {
	for l.limiter != nil && bytes > 0 {
		granted := min(bytes, l.limiter.Burst()) // the limiter grants at most one burst at a time
		reservation := l.limiter.ReserveN(time.Now(), granted)
		if err := backoff.Sleep(ctx, reservation.Delay()); err != nil {
			return err
		}
		bytes -= granted
	}
	return l.stateLog.Append(ctx, entries...)
}

// countCopied adds records that the target has stored to the user's counters.
func (l *link) countCopied(recordCount int64, bytes int) {
	l.progress.Records.Add(recordCount)
	l.progress.Bytes.Add(int64(bytes))
}

// reduceRemaining takes offsets that were copied or skipped off the user's count of the offsets that remain.
func (l *link) reduceRemaining(offsetCount int64) { l.progress.Remaining.Add(-offsetCount) }
