package fetch

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/internal/filerange"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// This file lets Fetch send records without copying them. The store returns a range of one of its
// files or of its cache, the response holds a placeholder for it, and the server sends the range in
// its place; see package filerange.

// rangeReader gets the ranges for one response. It is safe for concurrent use.
type rangeReader struct {
	read          rangelog.Reader // nil if the store or the connection has no ranges
	readCommitted bool

	mu sync.Mutex // guards sink
	// sink is the request's memory account, which holds ranges until the response is sent.
	sink filerange.Sink
}

func (fs *fetchState) newRangeReader() *rangeReader {
	r := &rangeReader{readCommitted: fs.readCommitted}
	if sink, ok := fs.call.Memory.(filerange.Sink); ok && sink.AcceptsRanges() {
		r.read, r.sink = fs.ranges, sink
	}
	return r
}

// try tries to satisfy the read r with a range. If it leaves r unchanged, the caller
// copies the records instead. That happens if the store has no range, or if a read_committed
// request may not get all of its batches.
func (rr *rangeReader) try(ctx context.Context, r *partitionRead) {
	if rr.read == nil {
		return
	}
	e := r.entry
	mayHaveAborts := rr.readCommitted && len(e.stable.Aborted) > 0
	batches, ok := rr.read(ctx, rangelog.Request{
		Partition: e.partition, Offset: r.request.Offset, MaxBytes: r.request.MaxBytes, Outline: mayHaveAborts,
	})
	if !ok {
		return
	}
	if rr.readCommitted {
		decided, aborted := e.stable.Committed(batches.Outline)
		if batches.LastOffset >= e.stable.LastStable || len(decided) < len(batches.Outline) {
			batches.Close()
			return
		}
		r.rangeAborted = aborted
	}
	r.bounds, r.rangeSize = batches.Bounds, batches.Size()
	rr.mu.Lock()
	defer rr.mu.Unlock()
	r.records = rr.sink.Attach(batches.Range, batches.Records)
}
