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

// appendCall is one call of Append that waits for its batches.
type appendCall struct {
	mu      sync.Mutex
	results []backend.Appended
	left    int           // batches without a result
	done    chan struct{} // closed when left is 0
}

// pending is a batch that is queued or in flight.
type pending struct {
	call     *appendCall
	index    int  // in the call
	resolved bool // guarded by call.mu
	queue    *queue
	// batch is a copy, because the caller may leave before the server responds, and readers get the
	// batch afterwards. If none is expected, its Bytes are only the header.
	batch     record.Batch
	buffer    *batchcache.Buffer
	run       *driver.Run // the batch in Iggy's wire format
	envelopes int         // among its messages
	reserved  int64       // bytes of the queue's capacity
	stamped   bool        // it has its log append time
	created   int64       // its largest timestamp, as its producer set it
	verdict   verdict
	guard     backend.Guard
	follows   bool            // see backend.Append
	marker    *backend.Marker // set if the batch is a transaction marker
	imported  *importing      // set if it has its offsets already
	displaced int             // how many of its sends were
	// expectedEnd is set if the batch may be stored only at that offset.
	expectedEnd *int64
}

// Lookup returns the writer of a partition.
type Lookup func(context.Context, backend.Partition) (*Writer, error)

// Append queues batches at their writers, and waits for their results.
func Append(ctx context.Context, writerOf Lookup, batches []backend.Append) []backend.Appended {
	return appendAll(ctx, len(batches), func(b *pending) error {
		w, err := writerOf(ctx, batches[b.index].Partition)
		if err != nil {
			return err
		}
		return w.enqueue(ctx, b, &batches[b.index])
	})
}

// AppendMarkers is Append for transaction markers, which get a timestamp in ms.
func AppendMarkers(ctx context.Context, writerOf Lookup, markers []backend.Marker, ms int64) []backend.Appended {
	return appendAll(ctx, len(markers), func(b *pending) error {
		w, err := writerOf(ctx, markers[b.index].Partition)
		if err != nil {
			return err
		}
		m := w.Txns.Resolve(markers[b.index])
		b.marker = &m
		return w.enqueue(ctx, b, &backend.Append{Partition: m.Partition, Batch: record.Marker{
			ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit,
		}.Batch(ms)})
	})
}

// Fill appends a message of at least size bytes that takes no offset. The partition must have the
// batch format.
func (w *Writer) Fill(ctx context.Context, size int) error {
	return appendAll(ctx, 1, func(b *pending) error {
		return w.enqueue(ctx, b, &backend.Append{Batch: message.NewFiller(size)})
	})[0].Err
}

// appendAll calls enqueue for each of n batches, and waits for their results.
func appendAll(ctx context.Context, n int, enqueue func(*pending) error) []backend.Appended {
	if n == 0 {
		return nil
	}
	c := &appendCall{results: make([]backend.Appended, n), left: n, done: make(chan struct{})}
	all := make([]pending, n)
	for i := range all {
		b := &all[i]
		b.call, b.index = c, i
		if err := ctx.Err(); err != nil {
			b.fail(err)
		} else if err := enqueue(b); err != nil {
			b.fail(err)
		}
	}
	backend.Queued(ctx)
	select {
	case <-c.done:
	case <-ctx.Done():
		abandon(all, ctx.Err())
	}
	return c.results
}

// enqueue converts a batch to messages and queues it, once there is capacity.
func (w *Writer) enqueue(ctx context.Context, b *pending, a *backend.Append) error {
	t := w.Partition.Topic()
	if t == nil {
		return backend.ErrUnknownTopic
	}
	q := w.queue
	if err := q.rejection(); err != nil {
		return err
	}
	b.queue, b.batch, b.created, b.guard, b.follows = q, a.Batch, a.Batch.MaxTimestamp, a.Guard, a.Follows
	cfg := &t.Info.Config
	verbatim := b.imported != nil || message.IsFiller(&b.batch)
	if cfg.Recompress && !verbatim {
		if err := w.recompress(ctx, b, cfg); err != nil {
			return err
		}
	}
	all := b.batch.Bytes
	kept := all
	if w.Watchers.Len() == 0 && !w.Cache.Wants(len(kept)) {
		kept = kept[:record.HeaderSize]
	}
	b.batch.Bytes, b.buffer = w.buffers.Clone(kept)
	if cfg.LogAppendTime && !verbatim {
		b.batch.SetLogAppendTime(w.Now().UnixMilli())
	}
	whole, limit := b.batch, cfg.MaxDecompressedBytes
	whole.Bytes = all
	err := w.convert(ctx, b, whole, limit)
	if err != nil {
		return err
	}
	if size := b.buffer.Cost(len(b.batch.Bytes)) + b.run.Cost(); !q.tryReserve(b, size) {
		b.dropRun() // while it waits, nothing would account for that memory
		if err = q.reserve(ctx, b, size); err == nil {
			err = w.convert(ctx, b, whole, limit)
		}
	}
	if err == nil {
		err = q.push(b)
	}
	if err != nil {
		q.release(b)
	}
	return err
}

// recompress applies the topic's compression.type.
func (w *Writer) recompress(ctx context.Context, b *pending, cfg *topicconfig.Config) (err error) {
	if err := w.converting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer w.converting.Release(1)
	b.batch, err = w.Format.Recompress(ctx, b.batch, cfg)
	return err
}

// convert encodes a batch as the messages of a send.
func (w *Writer) convert(ctx context.Context, b *pending, whole record.Batch, maxRecordBytes int32) (err error) {
	if err := w.converting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer w.converting.Release(1)
	if b.run, b.envelopes, err = w.Format.Encode(ctx, whole, maxRecordBytes); errors.Is(err, message.ErrTooLarge) {
		err = fmt.Errorf("%w: %w", backend.ErrTooLarge, err)
	}
	return err
}

func (b *pending) dropRun() {
	if b.run != nil {
		b.run.Release()
		b.run = nil
	}
}

func (b *pending) transactional() bool { return b.batch.Transactional() }

func (b *pending) bulk() bool { return len(b.run.Bytes) >= bulkBytes }

// resolve sets the result of a batch, unless it has one.
func (b *pending) resolve(result backend.Appended) {
	c := b.call
	c.mu.Lock()
	defer c.mu.Unlock()
	if b.resolved {
		return
	}
	b.resolved = true
	c.results[b.index] = result
	if c.left--; c.left == 0 {
		close(c.done)
	}
}

// NotAppended returns the result of a batch that failed.
func NotAppended(err error) backend.Appended {
	return backend.Appended{Err: err, BaseOffset: -1, LogStart: -1, AppendTime: -1}
}

func (b *pending) fail(err error) { b.resolve(NotAppended(err)) }

func failAll(batches []*pending, err error) {
	for _, b := range batches {
		b.fail(err)
	}
}

// awaited reports whether the caller still waits for the result.
func (b *pending) awaited() bool {
	b.call.mu.Lock()
	defer b.call.mu.Unlock()
	return !b.resolved
}

// abandon resolves the batches of a caller whose context has ended. A queued batch is
// withdrawn. A batch in flight may or may not be stored.
func abandon(batches []pending, cause error) {
	for i := range batches {
		switch b := &batches[i]; {
		case !b.awaited():
		case b.queue.withdraw(b):
			b.fail(cause)
		default:
			b.fail(fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, cause))
		}
	}
}

// stamp sets a batch's log append time when it is first sent, so that times follow the
// order of the log.
func (b *pending) stamp(ms int64) {
	if !b.batch.LogAppendTime() || b.stamped {
		return
	}
	b.stamped = true
	b.batch.SetLogAppendTime(ms)
}

// Envelopes counts a topic's records that were stored in an envelope. Native clients do not
// get their value as the payload.
type Envelopes struct {
	Count atomic.Int64
	// marked is true once the topic has metastore.KeyEnvelopes, or while that is being stored.
	marked atomic.Bool
}

// add counts stored records, and marks the topic in the journal for doctor. Producers
// do not wait for that. After an error, the next such record tries again.
func (e *Envelopes) add(p *part.Identity, running *tasks.Group, n int) {
	if n == 0 {
		return
	}
	if e.Count.Add(int64(n)); e.marked.Swap(true) {
		return
	}
	key := metastore.TopicKey(metastore.KeyEnvelopes, p.ID.Topic)
	if _, ok := p.Meta.Get(key); ok {
		return
	}
	running.Go(func(ctx context.Context) {
		err := p.Meta.Amend(ctx, func() []journal.Change {
			if p.Deleted() {
				return nil
			}
			return []journal.Change{{Key: key, Value: []byte{1}}}
		})
		e.marked.Store(err == nil)
	})
}
