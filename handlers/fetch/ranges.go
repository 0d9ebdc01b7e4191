package fetch

import (
	"context"

	"github.com/iggykafka/gateway/internal/filerange"
)

// This file lets Fetch send records without copying them. The store returns a range of one of its
// files or of its cache, the response holds a placeholder for it, and the server sends the range in
// its place; see package filerange.

// tryFileRange tries to satisfy the read r with a range. If it leaves r unchanged, the caller
// copies the records instead. That happens if the store has no range ready. It also happens if a
// read_committed request has to inspect the batches, because the partition has aborted transactions
// or the range reaches the last stable offset.
func (fs *fetchState) tryFileRange(ctx context.Context, r *partitionRead) {
	e := r.entry
	// The request's memory account may also be a Sink, which holds ranges until the response is
	// sent. Its Attach method takes over a range and returns the placeholder.
	sink, ok := fs.call.Memory.(filerange.Sink)
	mustInspect := fs.readCommitted && len(e.stable.Aborted) > 0
	if fs.ranges == nil || !ok || !sink.AcceptsRanges() || mustInspect {
		return
	}
	batches, ok := fs.ranges(ctx, e.partition, r.request.Offset, r.request.MaxBytes)
	if !ok {
		return
	}
	if fs.readCommitted && batches.LastOffset >= e.stable.LastStable {
		batches.Close()
		return
	}
	r.records, r.bounds, r.rangeSize = sink.Attach(batches.Range, batches.Records), batches.Bounds, batches.Size()
}
