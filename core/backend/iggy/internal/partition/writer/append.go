package writer

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/storage/recompress"
)

// This file is the caller's half of an append. In the caller's goroutine, each batch is encoded as Iggy messages and
// put into its partition's queue. The caller then waits until the writer's goroutine has given each batch its result.

// pendingBatch is a batch that is queued or in flight.
type pendingBatch struct {
	call        *appendCall
	indexInCall int
	hasResult   bool // guarded by call.mu

	batch         record.Batch       // a copy for readers; Bytes is only the header if no consumer or cache wants it
	buffer        *batchcache.Buffer // holds batch.Bytes
	encoded       *driver.Run        // the batch as Iggy messages
	envelopeCount int                // its records that did not fit a plain Iggy message, and needed a wrapper
	queue         *queue
	reservedBytes int64 // of the queue's capacity

	// The writer needs these to check the batch.
	producerTimestamp int64           // its largest timestamp, as its producer set it
	followsInFlight   bool            // it arrived while an earlier batch of its producer was still in flight
	guard             backend.Guard   // shows that a transactional batch belongs to an ongoing transaction
	marker            *backend.Marker // set if it is a transaction marker
	imported          *importState    // set if it is copied from another cluster with its offsets
	requiredOffset    *int64          // set if it may be stored only at that offset

	// The attempts to store the batch update these.
	indexInAttempt    int
	verdict           verdict // the result of the checks
	hasFinalTimestamp bool
	displacementCount int // how many of its sends lost their planned position to a native client
}

// appendCall is one call of Append that waits for its batches.
type appendCall struct {
	mu             sync.Mutex
	results        []backend.Appended
	remainingCount int           // batches without a result
	done           chan struct{} // closed when remainingCount is 0
}

// Lookup returns the writer of a partition.
type Lookup func(context.Context, backend.Partition) (*Writer, error)

// Append queues batches at their writers, and waits for their results. If ctx ends first, it withdraws the batches that
// are still queued. Those that a writer has taken may still be stored, and get backend.ErrOutcomeUnknown.
func Append(ctx context.Context, writerOf Lookup, batches []backend.Append) []backend.Appended {
	return enqueueAndWait(ctx, len(batches), func(i int, b *pendingBatch) error {
		w, err := writerOf(ctx, batches[i].Partition)
		if err != nil {
			return err
		}
		return w.enqueue(ctx, b, &batches[i])
	})
}

// AppendMarkers is Append for transaction markers. nowMs is their timestamp.
func AppendMarkers(ctx context.Context, writerOf Lookup, markers []backend.Marker, nowMs int64) []backend.Appended {
	return enqueueAndWait(ctx, len(markers), func(i int, b *pendingBatch) error {
		w, err := writerOf(ctx, markers[i].Partition)
		if err != nil {
			return err
		}
		// If Iggy has lost records, and the transaction's outcome is therefore unknown, an abort replaces the marker.
		marker := w.Txns.AbortIfInDoubt(markers[i])
		b.marker = &marker
		control := record.Marker{
			ProducerID: marker.ProducerID, ProducerEpoch: marker.ProducerEpoch,
			CoordinatorEpoch: marker.CoordinatorEpoch, Commit: marker.Commit,
		}
		return w.enqueue(ctx, b, &backend.Append{Partition: marker.Partition, Batch: control.Batch(nowMs)})
	})
}

// AppendAt appends a batch at the offset request.End, and fails if the log ends anywhere else. It implements
// storage.ConditionalAppender. Each attempt checks the log end offset again.
//
// It needs the batch format. In the record format, a native client could append between the check and the send, and
// the batch would then be stored at a later offset.
func (w *Writer) AppendAt(ctx context.Context, request storage.ConditionalAppend) error {
	if !w.Format.IsBatchFormat() {
		return fmt.Errorf("%w: a conditional append needs the batch format", errors.ErrUnsupported)
	}
	results := enqueueAndWait(ctx, 1, func(_ int, b *pendingBatch) error {
		b.requiredOffset = &request.End
		return w.enqueue(ctx, b, &backend.Append{Batch: request.Batch})
	})
	return results[0].Err
}

// Fill appends a filler, which is a message of at least size bytes that has no records and takes no offset. Compaction
// uses fillers to make Iggy start a new segment, so that the older ones can be deleted. It needs the batch format.
func (w *Writer) Fill(ctx context.Context, size int) error {
	results := enqueueAndWait(ctx, 1, func(_ int, b *pendingBatch) error {
		return w.enqueue(ctx, b, &backend.Append{Batch: message.NewFiller(size)})
	})
	return results[0].Err
}

// enqueueAndWait creates count empty pending batches, and has enqueue fill and queue each. It then waits until all have
// their results, or ctx ends.
func enqueueAndWait(ctx context.Context, count int, enqueue func(i int, b *pendingBatch) error) []backend.Appended {
	if count == 0 {
		return nil
	}
	call := &appendCall{results: make([]backend.Appended, count), remainingCount: count, done: make(chan struct{})}
	batches := make([]pendingBatch, count)
	for i := range batches {
		b := &batches[i]
		b.call, b.indexInCall = call, i
		if err := ctx.Err(); err != nil {
			b.fail(err)
		} else if err := enqueue(i, b); err != nil {
			b.fail(err)
		}
	}
	backend.Queued(ctx) // tells the caller that all batches are queued in order, so it may begin its next append
	select {
	case <-call.done:
	case <-ctx.Done():
		for i := range batches {
			batches[i].abandon(ctx.Err())
		}
	}
	return call.results
}

// enqueue fills b from the request, encodes it as messages, and queues it once there is capacity.
func (w *Writer) enqueue(ctx context.Context, b *pendingBatch, request *backend.Append) error {
	topic := w.Partition.Topic()
	if topic == nil { // it was deleted
		return backend.ErrUnknownTopic
	}
	if err := w.queue.rejection(); err != nil {
		return err
	}
	b.queue = w.queue
	b.batch = request.Batch
	b.producerTimestamp = request.Batch.MaxTimestamp
	b.guard, b.followsInFlight = request.Guard, request.Follows
	config := &topic.Info.Config
	storedAsItIs := b.imported != nil || message.IsFiller(&b.batch)
	if !storedAsItIs && recompress.Needed(&b.batch, config) && w.Format.IsBatchFormat() {
		converted, release, err := w.recompressor.Convert(ctx, w.Partition.ID, b.batch, config)
		if err != nil {
			return err
		}
		defer release() // from then on, the queue's capacity covers the batch
		b.batch = converted
	}
	fullBytes := b.batch.Bytes // the readers' copy may be only the header
	w.copyForReaders(b)        // comes first, so that the timestamp is not written into the caller's bytes
	if config.LogAppendTime && !storedAsItIs {
		b.batch.SetLogAppendTime(w.Now().UnixMilli()) // finalizeAppendTime replaces this time later
	}
	if err := w.encode(ctx, b, fullBytes, config.MaxDecompressedBytes); err != nil {
		return err
	}
	if !w.Format.IsBatchFormat() && b.encoded.LacksOrigin() {
		b.batch.Bytes = b.batch.Bytes[:record.HeaderSize] // only a poll shows the time that the server gives such a record
	}
	err := w.reserveMemory(ctx, b, fullBytes, config.MaxDecompressedBytes)
	if err == nil {
		err = w.queue.push(b)
	}
	if err != nil {
		w.queue.release(b)
	}
	return err
}

// copyForReaders replaces the caller's bytes of a batch with a copy, because the caller may return before readers get
// the batch. It copies only the header if no consumer is waiting, and the cache does not want the batch.
func (w *Writer) copyForReaders(b *pendingBatch) {
	kept := b.batch.Bytes
	consumerWaits := w.Watchers.Len() > 0
	if !consumerWaits && !w.Cache.Wants(len(kept)) {
		kept = kept[:record.HeaderSize]
	}
	b.batch.Bytes, b.buffer = w.buffers.Clone(kept)
}

// reserveMemory takes the queue's capacity for an encoded batch. If it has to wait, it frees the messages first, and
// encodes the batch again afterwards. Otherwise any number of waiting callers could hold memory that no limit covers.
func (w *Writer) reserveMemory(ctx context.Context, b *pendingBatch, fullBytes []byte, maxRecordBytes int32) error {
	size := b.buffer.Cost(len(b.batch.Bytes)) + b.encoded.Cost()
	if w.queue.tryReserve(b, size) {
		return nil
	}
	b.releaseEncoded()
	if err := w.queue.reserve(ctx, b, size); err != nil {
		return err
	}
	return w.encode(ctx, b, fullBytes, maxRecordBytes)
}

func (b *pendingBatch) idempotent() bool { return b.batch.ProducerID >= 0 }

func (b *pendingBatch) transactional() bool { return b.batch.Transactional() }

// hasSequence reports whether the batch has a sequence number to check.
func (b *pendingBatch) hasSequence() bool { return b.idempotent() && b.marker == nil }

// finalizeAppendTime replaces the preliminary timestamp that enqueue gives a batch in a topic with LogAppendTime. That
// happens at its first send, so that the timestamps follow the order of the log.
func (b *pendingBatch) finalizeAppendTime(nowMs int64) {
	if !b.batch.LogAppendTime() || b.hasFinalTimestamp {
		return
	}
	b.hasFinalTimestamp = true
	b.batch.SetLogAppendTime(nowMs)
}

func (b *pendingBatch) releaseEncoded() {
	if b.encoded != nil {
		b.encoded.Release()
		b.encoded = nil
	}
}

// setResult gives the batch its result, unless it has one already. The last result of a call wakes the caller.
func (b *pendingBatch) setResult(result backend.Appended) {
	call := b.call
	call.mu.Lock()
	defer call.mu.Unlock()
	if b.hasResult {
		return
	}
	b.hasResult = true
	call.results[b.indexInCall] = result
	call.remainingCount--
	if call.remainingCount == 0 {
		close(call.done)
	}
}

func (b *pendingBatch) callerWaits() bool {
	b.call.mu.Lock()
	defer b.call.mu.Unlock()
	return !b.hasResult
}

// NotAppended returns the result of a batch that failed.
func NotAppended(err error) backend.Appended {
	return backend.Appended{Err: err, BaseOffset: -1, LogStart: -1, AppendTime: -1}
}

func (b *pendingBatch) fail(err error) { b.setResult(NotAppended(err)) }

func failAll(batches []*pendingBatch, err error) {
	for _, b := range batches {
		b.fail(err)
	}
}

// abandon fails an unfinished batch whose caller's context has ended. If it is still queued, it is removed, and so is
// certainly not stored. If the writer has taken it, it may be stored, and gets backend.ErrOutcomeUnknown.
func (b *pendingBatch) abandon(cause error) {
	if !b.callerWaits() {
		return
	}
	if b.queue.withdraw(b) {
		b.fail(cause)
	} else {
		b.fail(fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, cause))
	}
}
