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

// link is one worker's connections, and what it shares with the other workers.
type link struct {
	source, target *cluster.Cluster
	brief          observe.Comparer // the same clients, which give up on a failing partition
	log            *state.Log
	limiter        *rate.Limiter // nil: no limit
	progress       *monitor.Progress
}

// prepareWrite waits until the rate allows some bytes, and stores the entries that must precede them.
func (l *link) prepareWrite(ctx context.Context, bytes int, entries []state.Entry) error {
	for l.limiter != nil && bytes > 0 {
		n := min(bytes, l.limiter.Burst())
		if err := backoff.Sleep(ctx, l.limiter.ReserveN(time.Now(), n).Delay()); err != nil {
			return err
		}
		bytes -= n
	}
	return l.log.Append(ctx, entries...)
}

func (l *link) count(records int64, bytes int) {
	l.progress.Records.Add(records)
	l.progress.Bytes.Add(int64(bytes))
}
