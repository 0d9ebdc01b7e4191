package offsetcommit

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/requests"
)

// This file lets a connection's commits share the store's syncs. A consumer may commit each record without waiting.
// If each commit waited for its own sync, the consumer's heartbeats would queue behind them until its session expired.

// overlapping returns a handler whose requests overlap. build creates the handler with further options.
func overlapping(build func(...handler.Option) handler.Handler) handler.Handler {
	var self handler.Handler
	outermost := func(ctx context.Context, call handler.Call, req *kmsg.OffsetCommitRequest, next handler.Handler) (kmsg.Response, error) {
		unwrapped := next == self // plugins may rely on handler.MaxOverlap
		if overlap, ok := call.Overlap.(requests.SharedSyncOverlap); ok && unwrapped {
			overlap.AllowMore()
		}
		return next.Handle(ctx, call, req)
	}
	self = handler.Overlapping(build(handler.Outermost(outermost)))
	return self
}

// withYield returns the context for the store's CommitOffsets. With it, the connection's next commit begins once the
// store has put this one in order.
func withYield(ctx context.Context, overlap handler.Overlap) context.Context {
	if overlap == nil {
		return ctx
	}
	return backend.WithQueued(ctx, func() { overlap.Yield(nil) })
}
