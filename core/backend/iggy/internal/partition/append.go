package partition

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
)

const (
	// maxBatchBytes limits the messages of one batch, which have to fit in one request. It
	// covers the largest message that Iggy stores. A compressed batch that expands beyond
	// it is rejected.
	maxBatchBytes = 65 << 20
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
	// batch is a copy, because the caller may leave before the server responds, and
	// readers get the batch afterwards.
	batch     record.Batch
	buffer    *batchcache.Buffer
	run       *driver.Run // the batch in Iggy's wire format
	envelopes int         // among its messages
	reserved  int64       // bytes of the queue's capacity
	stamped   bool        // it has its log append time
	verdict   verdict
	guard     backend.Guard
	follows   bool            // see backend.Append
	marker    *backend.Marker // set if the batch is a transaction marker
}

// Append implements backend.Logs. Each batch waits in its partition's queue, and batches
// that wait together are sent together. Each partition has its own writer, so all send at once.
func (l *Logs) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	return l.appendAll(ctx, len(batches), func(i int, _ *pending) *backend.Append { return &batches[i] })
}

// appendAll queues the n batches that get returns, and waits for their results.
func (l *Logs) appendAll(ctx context.Context, n int, get func(int, *pending) *backend.Append) []backend.Appended {
	if n == 0 {
		return nil
	}
	c := &appendCall{results: make([]backend.Appended, n), left: n, done: make(chan struct{})}
	all := make([]pending, n)
	for i := range all {
		b := &all[i]
		b.call, b.index = c, i
		if err := l.enqueue(ctx, b, get(i, b)); err != nil {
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
func (l *Logs) enqueue(ctx context.Context, b *pending, a *backend.Append) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	p, err := l.Get(ctx, a.Partition)
	if err != nil {
		return err
	}
	t := p.Topic()
	if t == nil {
		return backend.ErrUnknownTopic
	}
	q := p.writer.queue
	if err := q.rejection(); err != nil {
		return err
	}
	b.queue, b.batch, b.guard, b.follows = q, a.Batch, a.Guard, a.Follows
	b.batch.Bytes, b.buffer = l.env.buffers.Clone(a.Batch.Bytes)
	b.batch.SetLeaderEpoch(0) // Read sets it from the history
	if t.Info.Config.LogAppendTime {
		b.batch.SetLogAppendTime(l.env.Now().UnixMilli())
	}
	limit := t.Info.Config.MaxDecompressedBytes
	if err := l.convert(ctx, b, limit); err != nil {
		return err
	}
	if size := b.buffer.Cost(len(b.batch.Bytes)) + b.run.Cost(); !q.tryReserve(b, size) {
		b.dropRun() // while it waits, nothing would account for that memory
		if err = q.reserve(ctx, b, size); err == nil {
			err = l.convert(ctx, b, limit)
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

// convert encodes a batch as the messages of a send.
func (l *Logs) convert(ctx context.Context, b *pending, maxRecordBytes int32) (err error) {
	if err := l.env.converting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer l.env.converting.Release(1)
	limits := message.Limits{MaxRecordBytes: maxRecordBytes, MaxBytes: maxBatchBytes, WriterEpoch: l.stamps}
	if b.run, b.envelopes, err = driver.EncodeBatch(ctx, l.env.caps.Layout, b.batch, limits); errors.Is(err, message.ErrTooLarge) {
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
