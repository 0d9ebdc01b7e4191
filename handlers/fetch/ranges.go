package fetch

import (
	"context"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/filerange"
)

// WithRanges is for the dispatcher, which uses the result on plaintext connections.
func (h *fetchHandler) WithRanges(self handler.Handler) handler.Handler {
	if !h.is(self) {
		return nil
	}
	return h.ranged
}

// readRange makes a range the result of a read, if the store has one and the records need no
// inspection. It does not wait for records to be loaded.
func (w *fetchState) readRange(ctx context.Context, r *reading) {
	e := r.entry
	sink, ok := w.call.Memory.(filerange.Sink)
	if w.ranges == nil || !ok || w.committed && len(e.stable.Aborted) > 0 {
		return
	}
	batches, ok := w.ranges(ctx, e.partition, r.ask.Offset, r.ask.MaxBytes)
	if !ok {
		return
	}
	if w.committed && batches.LastOffset >= e.stable.LastStable {
		batches.Close()
		return
	}
	r.records, r.bounds, r.rangeSize = sink.Attach(batches.Range), batches.Bounds, batches.Size()
}
