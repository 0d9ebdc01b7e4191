package produce

import (
	"context"
	"hash/maphash"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

// This file keeps an idempotent producer's batches in order when several Produce requests of one
// connection are in progress at once. It is step 3 of the outline in order.go.
//
// A connection normally handles one request at a time. For throughput, a Produce request lets the
// next one start as soon as the store has queued its batches, before their results are known. This
// is called yielding; see [handler.Overlap].
//
// Yielding creates a risk. Suppose that a new producer sends batch A, with sequences 0 to 9, and
// then batch B, which starts at 10. If A fails after it has yielded, B is already on its way to the
// store. A partition accepts any first sequence from a producer that it does not know, so it would
// store B, and the retry of A would then be out of order.
//
// To prevent that, a request that yields publishes a "claim" for each of its batches: a hash that
// identifies the sequence at which the producer's next batch will start, 10 in the example.
// order.enforce looks up the first sequence of each new batch among the claims of the requests in
// progress. On a match, it sets backend.Append.Follows. The store rejects a batch with that flag if
// the partition still does not know the producer, because that means that A was not stored.
//
// A request also publishes claims for batches that have already failed. Such a failure is recorded
// for later requests only when the response is complete, which is after the request has yielded.

// claim returns the claim for a sequence number: a hash of the producer and its partition (key),
// the producer's epoch and the sequence.
func (o order) claim(key sequenceKey, epoch int16, sequence int32) uint64 {
	type claim struct {
		key      sequenceKey
		epoch    int16
		sequence int32
	}
	return maphash.Comparable(o.refusals.seed, claim{key, epoch, sequence})
}

// withYield returns the context to pass to the store's Append. The context carries a callback, which
// the store calls once it has queued the batches. The callback publishes the request's claims and
// lets the connection's next request start.
func (o order) withYield(ctx context.Context, call *handler.Call, req *kmsg.ProduceRequest) context.Context {
	overlap, principal := call.Overlap, call.Principal
	return backend.WithQueued(ctx, func() {
		// Middleware may have removed batches or renamed their topics. So claim both the batches
		// that reached the handler and those that the client originally sent.
		batches := append(o.batches(principal, req), originalBatches(ctx)...)
		claims := make([]uint64, len(batches))
		for i, b := range batches {
			// The mask makes the sequence wrap around from 2^31-1 to 0, as in Kafka.
			claims[i] = o.claim(b.key, b.epoch, (b.last+1)&math.MaxInt32)
		}
		overlap.Yield(claims)
	})
}
