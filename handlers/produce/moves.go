package produce

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// A partition that moves between gateways has no leader for a few writes of the backend. A response in that moment
// could name no new leader (KIP-951), so the producer would have to refresh its metadata. By default, franz-go does
// that at most every five seconds. A request therefore waits for the move to end. If the partition has come to this
// gateway, its batch is then appended.

const (
	// maxMoveWait is how long one request waits for all its partitions together.
	maxMoveWait      = time.Second
	movePollInterval = 5 * time.Millisecond
)

// moveWait lets one request wait for the partitions that have no leader.
type moveWait struct {
	gateways backend.Gateways
	deadline time.Time // zero until the request has had to wait
}

// await returns when a partition has a leader, or the request has waited long enough.
func (w *moveWait) await(ctx context.Context, p backend.Partition) {
	for w.gateways != nil && w.gateways.Leader(p).ID == backend.NoGateway {
		now := time.Now()
		if w.deadline.IsZero() {
			w.deadline = now.Add(maxMoveWait)
		}
		if !now.Before(w.deadline) || backoff.Sleep(ctx, movePollInterval) != nil {
			return
		}
	}
}

// awaitRefused waits for the partitions that have begun to move while their batches were being appended.
func (w *moveWait) awaitRefused(ctx context.Context, entries []entry) {
	for i := range entries {
		if e := &entries[i]; e.code == kerr.NotLeaderForPartition.Code {
			w.await(ctx, e.partition())
		}
	}
}
