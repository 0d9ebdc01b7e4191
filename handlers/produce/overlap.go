package produce

import (
	"context"
	"hash/maphash"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

// This file implements step 3 of the outline in order.go.
//
// A request lets the next one start ("yields") once the store has queued its batches. Any of them
// may still be refused, and a refusal by middleware is noted only when the response passes through
// it. So the request claims the sequence number that follows each of its batches, whatever their
// outcome. A later batch that starts at a claimed sequence is marked as backend.Append.Follows, and
// the store rejects it if the partition does not know the producer by then.

// claim identifies a sequence of a producer in a partition.
func (o order) claim(key sequenceKey, epoch int16, sequence int32) uint64 {
	type claim struct {
		key      sequenceKey
		epoch    int16
		sequence int32
	}
	return maphash.Comparable(o.refusals.seed, claim{key, epoch, sequence})
}

// yielding returns the context for the append of a request that may overlap others.
func (o order) yielding(ctx context.Context, call *handler.Call, req *kmsg.ProduceRequest) context.Context {
	overlap, principal := call.Overlap, call.Principal
	return backend.WithQueued(ctx, func() {
		batches := append(o.batches(principal, req), asSent(ctx)...)
		claims := make([]uint64, len(batches))
		for i, b := range batches {
			claims[i] = o.claim(b.key, b.epoch, (b.last+1)&math.MaxInt32)
		}
		overlap.Yield(claims)
	})
}
