package plugin

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/requests/budget"
)

// This file charges the memory for filtering to the gateway's memory budget.
//
// A batch's header does not show how much memory filtering it takes. That becomes known only as the batch is
// decompressed, and as the filter changes its records. Charging too little lets a burst of requests exhaust the
// process's memory. Charging too much lets few requests run at once, which is slow if the filter waits for another
// service. So a workspace keeps a request's charge close to what the request holds at each moment.
//
// For example, a filter changes every record of an lz4 batch of 60 KB, which has 1 MB of records. Buffers count twice,
// because they may double as they grow.
//
//	Step                        Charge   What has changed
//	The batch begins            0.2 MB   The request has waited in its queue, for the decoder's memory.
//	It has been decompressed    2 MB     The records have a buffer, and the decoder is returned.
//	The first record changes    6 MB     The whole new batch is reserved, before and after compression.
//	It is being compressed      8 MB     An encoder runs.
//	It is done                  6 MB     The buffers stay for the request's next batch.
//	The workspace closes        0        The buffers are idle, until a request with a similar batch borrows them.
//
// Each increase can wait. Package workmem explains why those waits cannot deadlock.

const (
	// reserveStep is the smallest reservation in bytes, so that most records need no reservation of their own.
	reserveStep = 16 << 10
	// smallBatch is the size in bytes up to which a batch does not queue behind the larger ones of its topic.
	smallBatch = 2 << 10
	// shortResponse is the size in bytes up to which a response does not queue behind longer ones. By default, the
	// reader of a backlog asks for 1 MiB of each partition.
	shortResponse = 128 << 10
)

// queueOf names the queue in which a batch waits for memory. Each topic has several queues. So its producers do not
// wait behind its consumers, a consumer of a few new records does not wait behind those that read a backlog, and a
// small batch does not wait behind large ones.
func (e *editor) queueOf(topic string, b record.Batch) string {
	var queue string
	switch {
	case e.produced:
		queue = topic
	case e.responseBytes <= shortResponse:
		queue = topic + " (short fetch)"
	default:
		queue = topic + " (fetch)"
	}
	if len(b.Bytes) <= smallBatch {
		queue += " (small)"
	}
	return queue
}

// workspace is an editor's memory, and charges it to a request.
type workspace struct {
	call     handler.Call
	*buffers     // nil before the first batch
	class    int // the highest size class of a batch so far (buffers.go)

	queue    string // the queue in which the current batch waits for memory
	reserved int64  // bytes that are charged for the buffers, and that close returns

	began  time.Time     // when the first batch began
	waited time.Duration // the total wait for memory since then
}

// begin prepares for a batch.
func (w *workspace) begin(ctx context.Context, queue string, b record.Batch) error {
	w.queue = queue
	w.class = max(w.class, classOf(b))
	if w.buffers == nil {
		w.began = time.Now()
		// Wait for the first reservation before borrowing buffers, so that the request holds none while it is queued.
		if err := w.charge(ctx, b.DecoderMemory()); err != nil {
			return err
		}
		w.buffers = w.borrow()
	}
	w.rewriter.SharedBudget = true
	w.rewriter.Reserve = func(total int64) error {
		w.rewriterCost = total
		return w.charge(ctx, w.cost())
	}
	return nil
}

// borrow returns idle buffers if their memory can be charged at once, and otherwise empty ones. So a request that
// waits never holds more than it has reserved.
func (w *workspace) borrow() *buffers {
	idle := idleBuffers[w.class].get()
	if idle == nil {
		return new(buffers)
	}
	if !budget.ForFilters(w.call).TryReserve(w.queue, idle.cost()) {
		idleBuffers[w.class].put(idle)
		return new(buffers)
	}
	w.reserved += idle.cost()
	return idle
}

// fitRecord reserves the memory for the copy of a record.
func (w *workspace) fitRecord(ctx context.Context, cost int64) error {
	if cost <= w.recordCost {
		return nil
	}
	w.recordCost = cost
	return w.charge(ctx, w.cost())
}

// charge adjusts the reservation so that it is at least need bytes, and at most reserveStep more.
func (w *workspace) charge(ctx context.Context, need int64) error {
	switch {
	case need > w.reserved:
		missing := max(need-w.reserved, reserveStep)
		if err := w.reserveForRequest(ctx, missing); err != nil {
			return err
		}
		w.reserved += missing
	case need < w.reserved-reserveStep:
		budget.Return(w.call, w.reserved-need)
		w.reserved = need
	}
	return nil
}

// reserveForRequest charges bytes to the request, and waits for them if necessary. It does not add them to
// w.reserved, so close does not return them unless the caller does that.
func (w *workspace) reserveForRequest(ctx context.Context, bytes int64) error {
	before := time.Since(w.began)
	err := budget.ForFilters(w.call).Reserve(ctx, w.queue, bytes)
	w.waited += time.Since(w.began) - before
	return err
}

// timeInUse returns the time since the first batch began, without the waits for memory.
func (w *workspace) timeInUse() time.Duration {
	if w.buffers == nil {
		return 0
	}
	return time.Since(w.began) - w.waited
}

// close returns the reserved memory, and pools the buffers unless they have grown too large. The workspace can be
// used again afterwards.
func (w *workspace) close() {
	if b := w.buffers; b != nil && b.fitPool(w.class) {
		b.rewriter.Reserve = nil
		clear(b.headers[:cap(b.headers)])
		idleBuffers[w.class].put(b)
	}
	budget.Return(w.call, w.reserved)
	*w = workspace{call: w.call}
}
