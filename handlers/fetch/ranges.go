package fetch

import (
	"context"

	"github.com/iggykafka/gateway/internal/filerange"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// This file lets Fetch send records without copying them. The store returns a range of one of its
// files or of its cache, the response holds a placeholder for it, and the server sends the range in
// its place; see package filerange.

// tryFileRange tries to satisfy the read r with a range. If it leaves r unchanged, the caller
// copies the records instead. That happens if the store has no range ready, or if a read_committed
// request may not get all of its batches.
func (fs *fetchState) tryFileRange(ctx context.Context, r *partitionRead) {
	e := r.entry
	// The request's memory account may also be a Sink, which holds ranges until the response is
	// sent. Its Attach method takes over a range and returns the placeholder.
	sink, ok := fs.call.Memory.(filerange.Sink)
	if fs.ranges == nil || !ok || !sink.AcceptsRanges() {
		return
	}
	mayHaveAborts := fs.readCommitted && len(e.stable.Aborted) > 0
	batches, ok := fs.ranges(ctx, rangelog.Request{
		Partition: e.partition, Offset: r.request.Offset, MaxBytes: r.request.MaxBytes, Outline: mayHaveAborts,
	})
	if !ok {
		return
	}
	if fs.readCommitted {
		decided, aborted := e.stable.Committed(batches.Outline)
		if batches.LastOffset >= e.stable.LastStable || len(decided) < len(batches.Outline) {
			batches.Close()
			return
		}
		r.rangeAborted = aborted
	}
	r.records, r.bounds, r.rangeSize = sink.Attach(batches.Range, batches.Records), batches.Bounds, batches.Size()
}
