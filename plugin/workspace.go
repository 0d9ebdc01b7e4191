package plugin

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/requests/budget"
)

const (
	// reserveStep is the unit in which memory is reserved, so that few records need to.
	reserveStep = 16 << 10
	// maxPooledRecord is the largest memory for one record that idle buffers keep, and maxPooledBatch that for a batch.
	maxPooledRecord, maxPooledBatch = 1 << 20, 16 << 20
	// smallBatch is the size in bytes up to which a batch does not queue behind the larger ones of its topic.
	smallBatch = 2 << 10
)

// buffers are reused from batch to batch, and from request to request.
type buffers struct {
	rewriter record.Rewriter
	copied   []byte
	headers  []Header
	encoded  record.Headers

	// These are the most that a batch and a record have needed, and so cover the fields above.
	batchCost, recordCost int64
}

var idleBuffers = sync.Pool{New: func() any { return new(buffers) }}

// workspace is an editor's memory, and charges it to a request.
type workspace struct {
	call     handler.Call
	*buffers // nil before the first batch

	queue    string // in which the current batch waits for memory
	decoder  int64  // the memory of its decoder, while that is in use
	reserved int64
}

// begin waits for the memory with which a batch can be started.
func (w *workspace) begin(ctx context.Context, topic string, b record.Batch) error {
	w.queue = topic
	if len(b.Bytes) <= smallBatch {
		w.queue += " (small)"
	}
	decoder := b.DecoderMemory()
	w.decoder = decoder
	if err := w.reserve(ctx); err != nil {
		return err
	}
	if w.buffers == nil {
		w.buffers = w.borrow()
	}
	w.rewriter.Reserve = func(total int64) error {
		w.batchCost = max(w.batchCost, total-decoder)
		return w.reserve(ctx)
	}
	return nil
}

// borrow returns idle buffers if their memory can be charged at once, and otherwise empty ones. So a request that
// waits never holds more than it has reserved.
func (w *workspace) borrow() *buffers {
	idle := idleBuffers.Get().(*buffers)
	cost := idle.batchCost + idle.recordCost
	if !budget.ForFilters(w.call).TryReserve(w.queue, cost) {
		return new(buffers)
	}
	w.reserved += cost
	return idle
}

// endDecoding returns the decoder's memory, which can be ten times that of the batch.
func (w *workspace) endDecoding() {
	budget.Return(w.call, w.decoder)
	w.reserved -= w.decoder
	w.decoder = 0
}

// fitRecord reserves the memory for the copy of a record.
func (w *workspace) fitRecord(ctx context.Context, cost int64) error {
	if cost <= w.recordCost {
		return nil
	}
	w.recordCost = cost
	return w.reserve(ctx)
}

// reserve charges what the decoder and the buffers need beyond the reserved bytes.
func (w *workspace) reserve(ctx context.Context) error {
	missing := w.decoder - w.reserved
	if w.buffers != nil {
		missing += w.batchCost + w.recordCost
	}
	if missing <= 0 {
		return nil
	}
	missing = max(missing, reserveStep)
	if err := w.reserveForRequest(ctx, missing); err != nil {
		return err
	}
	w.reserved += missing
	return nil
}

// reserveForRequest charges memory that close does not return.
func (w *workspace) reserveForRequest(ctx context.Context, bytes int64) error {
	return budget.ForFilters(w.call).Reserve(ctx, w.queue, bytes)
}

// close returns the memory. Another batch may begin afterwards.
func (w *workspace) close() {
	if b := w.buffers; b != nil && b.batchCost <= maxPooledBatch && max(b.recordCost, int64(b.encoded.Bytes())) <= maxPooledRecord {
		b.rewriter.Reserve = nil
		clear(b.headers[:cap(b.headers)])
		idleBuffers.Put(b)
	}
	budget.Return(w.call, w.reserved)
	*w = workspace{call: w.call}
}
