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

// readRange sets an entry's records to a range of a file, if the store has one and the records
// need no inspection. It returns their size, or 0.
func (w *work) readRange(ctx context.Context, e *entry, maxBytes int) int {
	sink, ok := w.call.Memory.(filerange.Sink)
	if w.ranges == nil || !ok || w.committed && len(e.stable.Aborted) > 0 {
		return 0
	}
	batches, ok := w.ranges(ctx, e.partition, e.ask.FetchOffset, maxBytes)
	if !ok {
		return 0
	}
	if w.committed && batches.LastOffset >= e.stable.LastStable {
		batches.Close()
		return 0
	}
	e.records, e.bounds = sink.Attach(batches.Range), batches.Bounds
	return batches.Size()
}
