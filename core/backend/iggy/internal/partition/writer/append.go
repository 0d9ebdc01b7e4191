package writer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file is the caller's half of an append, which package partition starts with Append. In the caller's goroutine,
// enqueue encodes each batch as Iggy messages, reserves memory for it, and puts it into its partition's queue. The
// caller then waits until the writer's goroutine (writer.go) has given each batch its result, with
// pendingBatch.setResult.

// appendCall is one call of Append that waits for its batches.
type appendCall struct {
	mu             sync.Mutex
	results        []backend.Appended
	remainingCount int           // batches without a result
	done           chan struct{} // closed when remainingCount is 0
}

// pendingBatch is a batch that is queued or in flight.
type pendingBatch struct {
	call      *appendCall
	index     int  // among the batches of the call
	hasResult bool // guarded by call.mu
	queue     *queue
	// batch is a copy of the caller's, because the caller may return before the server responds, and the batch is
	// handed to readers after that. If no reader is expected, its Bytes are only the header.
	batch             record.Batch
	buffer            *batchcache.Buffer // holds batch.Bytes
	run               *driver.Run        // the batch in Iggy's wire format
	envelopeCount     int                // its records that needed a wrapper; see Envelopes
	reservedBytes     int64
	appendTimeFinal   bool            // see finalizeAppendTime
	producerTimestamp int64           // its largest timestamp, as its producer set it
	verdict           verdict         // why the latest attempt has left it out of the send, if it has
	guard             backend.Guard   // shows that a transactional batch belongs to an ongoing transaction
	followsInFlight   bool            // it arrived while an earlier batch of its producer was still in flight
	marker            *backend.Marker // set if the batch is a transaction marker
	imported          *importState    // set if it is copied from another cluster with its offsets; see import.go
	displacementCount int             // how many of its sends lost their position to a native client
	// expectedEnd is set if the batch may be stored only at that offset.
	expectedEnd *int64
}

// Lookup returns the writer of a partition.
type Lookup func(context.Context, backend.Partition) (*Writer, error)

// Append queues batches at their writers, and waits for their results.
func Append(ctx context.Context, writerOf Lookup, batches []backend.Append) []backend.Appended {
	return appendAll(ctx, len(batches), func(b *pendingBatch) error {
		w, err := writerOf(ctx, batches[b.index].Partition)
		if err != nil {
			return err
		}
		return w.enqueue(ctx, b, &batches[b.index])
	})
}

// AppendMarkers is Append for transaction markers. ms is their timestamp, in Unix milliseconds.
func AppendMarkers(ctx context.Context, writerOf Lookup, markers []backend.Marker, ms int64) []backend.Appended {
	return appendAll(ctx, len(markers), func(b *pendingBatch) error {
		w, err := writerOf(ctx, markers[b.index].Partition)
		if err != nil {
			return err
		}
		// Lost records may have left the transaction's outcome in doubt.
		m := w.Txns.AbortIfInDoubt(markers[b.index])
		b.marker = &m
		marker := record.Marker{ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit}
		return w.enqueue(ctx, b, &backend.Append{Partition: m.Partition, Batch: marker.Batch(ms)})
	})
}

// Fill appends a filler, which is a message of at least size bytes that has no records and takes no offset. A rewrite
// uses fillers to make Iggy start a new segment, so that the older ones can be deleted. The partition must have the
// batch format.
func (w *Writer) Fill(ctx context.Context, size int) error {
	results := appendAll(ctx, 1, func(b *pendingBatch) error {
		return w.enqueue(ctx, b, &backend.Append{Batch: message.NewFiller(size)})
	})
	return results[0].Err
}

// appendAll creates n pending batches, and waits until all have their results or ctx ends. It calls enqueue for each.
// That function must put the caller's batch number b.index into b, and queue it.
func appendAll(ctx context.Context, n int, enqueue func(*pendingBatch) error) []backend.Appended {
	if n == 0 {
		return nil
	}
	c := &appendCall{results: make([]backend.Appended, n), remainingCount: n, done: make(chan struct{})}
	all := make([]pendingBatch, n)
	for i := range all {
		b := &all[i]
		b.call, b.index = c, i
		if err := ctx.Err(); err != nil {
			b.fail(err)
		} else if err := enqueue(b); err != nil {
			b.fail(err)
		}
	}
	backend.Queued(ctx) // tells the caller that all batches are queued in order, so it may begin its next append
	select {
	case <-c.done:
	case <-ctx.Done():
		abandon(all, ctx.Err())
	}
	return c.results
}

// enqueue encodes a batch as messages and queues it, once there is capacity.
func (w *Writer) enqueue(ctx context.Context, b *pendingBatch, a *backend.Append) error {
	topic := w.Partition.Topic()
	if topic == nil { // it was deleted
		return backend.ErrUnknownTopic
	}
	if err := w.queue.rejection(); err != nil {
		return err
	}
	b.queue = w.queue
	b.batch = a.Batch
	b.producerTimestamp = a.Batch.MaxTimestamp
	b.guard, b.followsInFlight = a.Guard, a.Follows
	cfg := &topic.Info.Config
	verbatim := b.imported != nil || message.IsFiller(&b.batch) // the topic's compression and timestamp type do not apply
	if cfg.Recompress && !verbatim {
		if err := w.recompress(ctx, b, cfg); err != nil {
			return err
		}
	}
	original := b.batch.Bytes // the copy may have only the header, but encode needs the records too
	w.copyForReaders(b)
	if cfg.LogAppendTime && !verbatim {
		b.batch.SetLogAppendTime(w.Now().UnixMilli())
	}
	whole := b.batch
	whole.Bytes = original
	if err := w.encode(ctx, b, whole, cfg.MaxDecompressedBytes); err != nil {
		return err
	}
	err := w.reserve(ctx, b, whole, cfg.MaxDecompressedBytes)
	if err == nil {
		err = w.queue.push(b)
	}
	if err != nil {
		w.queue.release(b)
	}
	return err
}

// copyForReaders replaces the caller's bytes of a batch with a copy. It copies only the header if
// no consumer is waiting, and the cache does not want the batch.
func (w *Writer) copyForReaders(b *pendingBatch) {
	kept := b.batch.Bytes
	consumerWaits := w.Watchers.Len() > 0
	if !consumerWaits && !w.Cache.Wants(len(kept)) {
		kept = kept[:record.HeaderSize]
	}
	b.batch.Bytes, b.buffer = w.buffers.Clone(kept)
}

// reserve takes the queue's capacity for a batch that is already encoded as messages. If it has to wait for capacity,
// it frees the messages first, and encodes the batch again afterwards. Otherwise any number of waiting callers could
// hold memory that no limit covers.
func (w *Writer) reserve(ctx context.Context, b *pendingBatch, whole record.Batch, maxRecordBytes int32) error {
	size := b.buffer.Cost(len(b.batch.Bytes)) + b.run.Cost() // the memory of the copy and of the messages
	if w.queue.tryReserve(b, size) {
		return nil
	}
	b.releaseRun()
	if err := w.queue.reserve(ctx, b, size); err != nil {
		return err
	}
	return w.encode(ctx, b, whole, maxRecordBytes)
}

// recompress applies the topic's compression.type. The semaphore w.encodeSlots limits how many batches, of all
// partitions, are recompressed or encoded at a time.
func (w *Writer) recompress(ctx context.Context, b *pendingBatch, cfg *topicconfig.Config) (err error) {
	if err := w.encodeSlots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer w.encodeSlots.Release(1)
	b.batch, err = w.Format.Recompress(ctx, b.batch, cfg)
	return err
}

// encode turns a batch into the messages of a send.
func (w *Writer) encode(ctx context.Context, b *pendingBatch, whole record.Batch, maxRecordBytes int32) (err error) {
	if err := w.encodeSlots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer w.encodeSlots.Release(1)
	b.run, b.envelopeCount, err = w.Format.Encode(ctx, whole, maxRecordBytes)
	if errors.Is(err, message.ErrTooLarge) {
		return fmt.Errorf("%w: %w", backend.ErrTooLarge, err)
	}
	return err
}

func (b *pendingBatch) releaseRun() {
	if b.run != nil {
		b.run.Release()
		b.run = nil
	}
}

func (b *pendingBatch) idempotent() bool { return b.batch.ProducerID >= 0 }

func (b *pendingBatch) transactional() bool { return b.batch.Transactional() }

// isLarge reports whether the batch is large enough to suggest that its producer has more batches waiting.
func (b *pendingBatch) isLarge() bool { return len(b.run.Bytes) >= largeBatchBytes }

// setResult does nothing if the batch has its result already.
func (b *pendingBatch) setResult(result backend.Appended) {
	c := b.call
	c.mu.Lock()
	defer c.mu.Unlock()
	if b.hasResult {
		return
	}
	b.hasResult = true
	c.results[b.index] = result
	c.remainingCount--
	if c.remainingCount == 0 {
		close(c.done)
	}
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

func (b *pendingBatch) callerWaits() bool {
	b.call.mu.Lock()
	defer b.call.mu.Unlock()
	return !b.hasResult
}

// abandon fails the unfinished batches of a caller whose context has ended. A batch that is still queued is removed,
// and so is certainly not stored. One that the writer has taken may be stored, and gets backend.ErrOutcomeUnknown.
func abandon(batches []pendingBatch, cause error) {
	for i := range batches {
		b := &batches[i]
		if !b.callerWaits() {
			continue
		}
		if b.queue.withdraw(b) {
			b.fail(cause)
		} else {
			b.fail(fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, cause))
		}
	}
}

// finalizeAppendTime sets a batch's log append time at its first send, so that the times follow the order of the log.
// That replaces the provisional time from enqueue. It does nothing if the batch keeps its producer's timestamps
// (CreateTime).
func (b *pendingBatch) finalizeAppendTime(ms int64) {
	if !b.batch.LogAppendTime() || b.appendTimeFinal {
		return
	}
	b.appendTimeFinal = true
	b.batch.SetLogAppendTime(ms)
}

// Envelopes counts a topic's records that were stored in an envelope. That is a wrapper for a record which does not fit
// a plain Iggy message, so native clients do not get the record's value as the payload.
type Envelopes struct {
	Count atomic.Int64
	// notedInJournal is true once the journal notes that the topic has envelopes, or while that is being stored.
	notedInJournal atomic.Bool
}

// add counts n records that were stored in envelopes. The first time, it also notes in the journal that the topic has
// envelopes, for the doctor command to report. That happens in the background, so producers do not wait for it. After
// an error, the next such record tries again.
func (e *Envelopes) add(p *part.Identity, running *tasks.Group, n int) {
	if n == 0 {
		return
	}
	e.Count.Add(int64(n))
	alreadyMarked := e.notedInJournal.Swap(true)
	if alreadyMarked {
		return
	}
	key := metastore.TopicKey(metastore.KeyEnvelopes, p.ID.Topic)
	if _, ok := p.Journal.Get(key); ok {
		return
	}
	running.Go(func(ctx context.Context) {
		// Amend commits the changes that the function returns. It calls that at the last moment, so a topic that was
		// deleted meanwhile gets no entry.
		err := p.Journal.Amend(ctx, func() []journal.Change {
			if p.Deleted() {
				return nil
			}
			return []journal.Change{{Key: key, Value: []byte{1}}}
		})
		e.notedInJournal.Store(err == nil)
	})
}
