package writer

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
)

// This file is the queue between the callers of Append and a partition's writer. A caller reserves memory for its batch
// and pushes it, which starts the writer's goroutine unless that is running. The goroutine takes the batches of one send
// at a time, and releases each when it is finished. The queue also carries queries, which are functions that have to
// run in that goroutine because they read the table.

const (
	// MaxQueuedBytes limits the queues of all partitions together.
	MaxQueuedBytes = 256 << 20
	// queuedSends limits a single queue to the data for this many full sends.
	queuedSends = 4
	// maxSendMessages and maxSendBatches limit one send, whatever its size in bytes.
	maxSendMessages = 20_000
	maxSendBatches  = 1_000
)

// queue is the work for a partition's writer.
type queue struct {
	startWriter           func() bool // returns false if the store is closed
	maxSendBytes          int64
	capacity              int64               // the most bytes that this queue may hold
	ownLimit, sharedLimit *semaphore.Weighted // in bytes: of this queue, and of all queues

	mu         sync.Mutex
	batches    []*pendingBatch
	queries    []*query
	takenCount int64         // batches that take has returned so far; only tests read it
	running    bool          // the writer's goroutine exists, and will call take again
	pushed     chan struct{} // wakes the writer if it is waiting for more batches; it has capacity 1
	rejectErr  error         // set while the queue accepts no work
	closed     bool          // rejectErr stays set
}

func newQueue(maxSendBytes int64, sharedLimit *semaphore.Weighted, startWriter func() bool) *queue {
	capacity := max(2*queuedSends*maxSendBytes, 1) // a queued batch is held twice: as Kafka's bytes and as Iggy's
	return &queue{
		startWriter: startWriter, maxSendBytes: maxSendBytes, capacity: capacity,
		ownLimit: semaphore.NewWeighted(capacity), sharedLimit: sharedLimit, pushed: make(chan struct{}, 1),
	}
}

// tryReserve reserves size bytes for a batch, both in this queue and in the limit of all queues. It returns false if they
// are not free now.
func (q *queue) tryReserve(b *pendingBatch, size int64) bool {
	own, shared := q.charges(size)
	if !q.ownLimit.TryAcquire(own) {
		return false
	}
	if !q.sharedLimit.TryAcquire(shared) {
		q.ownLimit.Release(own)
		return false
	}
	b.reservedBytes = size
	return true
}

// reserve is like tryReserve, but waits until the bytes are free.
func (q *queue) reserve(ctx context.Context, b *pendingBatch, size int64) error {
	own, shared := q.charges(size)
	if err := q.ownLimit.Acquire(ctx, own); err != nil {
		return err
	}
	if err := q.sharedLimit.Acquire(ctx, shared); err != nil {
		q.ownLimit.Release(own)
		return err
	}
	b.reservedBytes = size
	return nil
}

// charges returns what a batch takes of each limit. One that exceeds a limit takes all of it, so it can still be sent.
func (q *queue) charges(size int64) (own, shared int64) {
	return min(size, q.capacity), min(size, MaxQueuedBytes)
}

// release gives back the capacity that a finished batch has reserved, and frees its Iggy messages. Its Kafka
// bytes are not freed here, because the readers' cache may still use them.
func (q *queue) release(b *pendingBatch) {
	if b.reservedBytes > 0 {
		own, shared := q.charges(b.reservedBytes)
		q.ownLimit.Release(own)
		q.sharedLimit.Release(shared)
	}
	b.releaseEncoded()
	b.reservedBytes = 0
	b.batch.Bytes = nil
}

// push adds a batch. Its error matches backend.ErrUnavailable.
func (q *queue) push(b *pendingBatch) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.ensureWriterRuns(); err != nil {
		return err
	}
	q.batches = append(q.batches, b)
	select {
	case q.pushed <- struct{}{}:
	default:
	}
	return nil
}

// pushQuery adds a query, which the writer answers between two sends.
func (q *queue) pushQuery(asked *query) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.ensureWriterRuns(); err != nil {
		return err
	}
	q.queries = append(q.queries, asked)
	return nil
}

// ensureWriterRuns returns an error if the queue accepts no work. Otherwise it makes sure that the writer's
// goroutine is running. The caller holds mu.
func (q *queue) ensureWriterRuns() error {
	if q.rejectErr != nil {
		return q.rejectErr
	}
	if !q.running {
		q.running = q.startWriter()
	}
	if !q.running { // the store is closed
		return backend.ErrUnavailable
	}
	return nil
}

// take removes and returns the batches of the next send, and all queries. If there are none of
// either, the writer's goroutine must return, because the next push starts another.
func (q *queue) take() (batches []*pendingBatch, queries []*query) {
	q.mu.Lock()
	defer q.mu.Unlock()
	queries = q.queries
	q.queries = nil
	count := q.countFittingOneSend()
	if count == 0 {
		q.running = len(queries) > 0 // with queries to answer, the goroutine will call take again
		q.batches = nil
		return nil, queries
	}
	batches = slices.Clone(q.batches[:count])
	q.batches = slices.Delete(q.batches, 0, count)
	q.takenCount += int64(count)
	return batches, queries
}

// countFittingOneSend returns how many of the first batches fit in one send. The first always does. The caller holds mu.
func (q *queue) countFittingOneSend() int {
	var byteCount int64
	var messageCount int
	for i, b := range q.batches {
		byteCount += int64(len(b.encoded.Bytes))
		messageCount += len(b.encoded.Entries)
		fits := byteCount <= q.maxSendBytes && messageCount <= maxSendMessages && i < maxSendBatches
		if !fits && i > 0 {
			return i
		}
	}
	return len(q.batches)
}

// withdraw removes a batch. It returns false if the writer has taken it.
func (q *queue) withdraw(b *pendingBatch) bool {
	q.mu.Lock()
	i := slices.Index(q.batches, b)
	if i < 0 {
		q.mu.Unlock()
		return false
	}
	q.batches = slices.Delete(q.batches, i, i+1)
	q.mu.Unlock()
	q.release(b)
	return true
}

// withdrawQuery removes a query, if it is still waiting.
func (q *queue) withdrawQuery(asked *query) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queries = slices.DeleteFunc(q.queries, func(other *query) bool { return other == asked })
}

// Reject fails everything that is queued, and everything that arrives until Accept. recovery.Sender calls it when the
// outcome of a send is unknown, so that no batch overtakes that send.
func (q *queue) Reject(cause error) {
	q.mu.Lock()
	batches, queries := q.batches, q.queries
	q.batches, q.queries = nil, nil
	if !q.closed {
		q.rejectErr = cause
	}
	q.mu.Unlock()
	for _, asked := range queries {
		asked.done <- cause
	}
	for _, b := range batches {
		b.fail(cause)
		q.release(b)
	}
}

// Accept ends the rejection that Reject began, unless the queue is closed.
func (q *queue) Accept() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.rejectErr = nil
	}
}

// close is like Reject, but Accept cannot undo it.
func (q *queue) close(cause error) {
	q.mu.Lock()
	q.rejectErr, q.closed = cause, true
	q.mu.Unlock()
	q.Reject(cause)
}

// rejection returns why the queue accepts nothing, or nil.
func (q *queue) rejection() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.rejectErr
}
