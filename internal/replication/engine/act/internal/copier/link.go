package copier

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file has what the steps of one worker have in common. The worker, its fetcher and its writer all embed the same
// link.

// link is one worker's connections, and what it shares with the other workers.
type link struct {
	source, target *cluster.Cluster
	// briefRetries has the same two clients, but they retry a failing partition only briefly, so that it does not hold
	// up the worker's other partitions.
	briefRetries observe.Comparer

	stateLog *state.Log
	limiter  *rate.Limiter     // limits the bytes per second of all workers together; nil if there is no limit
	progress *monitor.Progress // the counters that the user sees
}

// throttleAndStore must precede each write to the target. It waits until the rate limit allows the write's bytes, and then
// stores the entries that announce the write. If the run is killed during the write, the next run finds them.
func (l *link) throttleAndStore(ctx context.Context, bytes int, entries []state.Entry) error {
	for l.limiter != nil && bytes > 0 {
		n := min(bytes, l.limiter.Burst()) // the limiter grants at most one burst at a time
		reservation := l.limiter.ReserveN(time.Now(), n)
		if err := backoff.Sleep(ctx, reservation.Delay()); err != nil {
			return err
		}
		bytes -= n
	}
	return l.stateLog.Append(ctx, entries...)
}

// count adds records that the target has stored to the progress counters.
func (l *link) count(records int64, bytes int) {
	l.progress.Records.Add(records)
	l.progress.Bytes.Add(int64(bytes))
}
