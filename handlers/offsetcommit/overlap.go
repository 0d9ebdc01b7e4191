package offsetcommit

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

// This file lets a connection's commits share the store's syncs. A consumer may commit each record without waiting.
// If each commit waited for its own sync, the consumer's heartbeats would queue behind them until its session expired.

// withYield returns the context for the store's CommitOffsets. With it, the connection's next commit begins once the
// store has put this one in order.
func withYield(ctx context.Context, overlap handler.Overlap) context.Context {
	if overlap == nil {
		return ctx
	}
	return backend.WithQueued(ctx, func() { overlap.Yield(nil) })
}
