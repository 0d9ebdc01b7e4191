package writer

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
)

// This file is the queue between the callers of Append and a partition's writer. A caller reserves memory for its batch
// and calls push, which starts the writer's goroutine (Writer.writeLoop) unless that is running. The goroutine calls
// take for each send, release for each finished batch, and gather before the next send. While the outcome of a send is
// unknown, no batch may overtake it, so recovery.Sender calls Reject, and later Accept.

const (
	// MaxQueuedBytes limits the queues of all partitions together. The limit of a single queue is the data for
	// queuedSends full sends.
	MaxQueuedBytes = 256 << 20
	queuedSends    = 4
	// maxSendMessages and maxSendBatches limit one request, whatever its size.
	maxSendMessages = 20_000
	maxSendBatches  = 1_000
	// These constants tune gather, which explains why the writer waits for more batches. It waits only after a send
	// that took at least minSendTimeToGather, for at most maxGatherWait, and until maxGatherBytes are queued. Normally
	// the wait is that send's duration divided by gatherDivisor. It is the whole duration if the producer seems to have
	// a backlog, which is when the send had several batches, and one of at least largeBatchBytes.
	minSendTimeToGather = time.Millisecond
	gatherDivisor       = 4
	maxGatherWait       = 10 * time.Millisecond
	maxGatherBytes      = 256 << 10
	largeBatchBytes     = 8 << 10
)

// queue is the work for a partition's writer. It starts the writer's goroutine when there
// is work, and limits the memory of waiting batches.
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
	pushed     chan struct{} // signals a new batch to gather; it has capacity 1
	// rejectErr is set while the outcome of a request is unknown. Nothing can be decided
	// about later batches until then.
	rejectErr error
	closed    bool // rejectErr stays set
}

// query is a function that needs the writer's state, such as that of DescribeProducers. Only the writer's goroutine may
// use that state, so Writer.queueQuery queues the function, and the goroutine calls it between two sends.
type query struct {
	answer func(context.Context) ([]backend.ProducerState, error)
	result chan queryResult // has capacity 1
}

type queryResult struct {
	producers []backend.ProducerState
	err       error
}

func newQueue(maxSendBytes int64, sharedLimit *semaphore.Weighted, startWriter func() bool) *queue {
	capacity := max(2*queuedSends*maxSendBytes, 1) // a queued batch is held twice: as Kafka's bytes and as Iggy's
	return &queue{
		startWriter: startWriter, maxSendBytes: maxSendBytes, capacity: capacity,
		ownLimit: semaphore.NewWeighted(capacity), sharedLimit: sharedLimit, pushed: make(chan struct{}, 1),
	}
}

// tryReserve reserves n bytes for a batch, both in this queue and in the limit of all queues. It returns false if they
// are not free now. A batch that is larger than a limit reserves the whole limit, so that it can still be sent.
func (q *queue) tryReserve(b *pendingBatch, n int64) bool {
	if !q.ownLimit.TryAcquire(min(n, q.capacity)) {
		return false
	}
	if !q.sharedLimit.TryAcquire(min(n, MaxQueuedBytes)) {
		q.ownLimit.Release(min(n, q.capacity))
		return false
	}
	b.reservedBytes = n
	return true
}

// reserve is tryReserve, but waits.
func (q *queue) reserve(ctx context.Context, b *pendingBatch, n int64) error {
	if err := q.ownLimit.Acquire(ctx, min(n, q.capacity)); err != nil {
		return err
	}
	if err := q.sharedLimit.Acquire(ctx, min(n, MaxQueuedBytes)); err != nil {
		q.ownLimit.Release(min(n, q.capacity))
		return err
	}
	b.reservedBytes = n
	return nil
}

// release gives back the capacity that a finished batch has reserved, and frees its Iggy messages. Its Kafka
// bytes are not freed here, because the readers' cache may still use them.
func (q *queue) release(b *pendingBatch) {
	if b.reservedBytes > 0 {
		q.ownLimit.Release(min(b.reservedBytes, q.capacity))
		q.sharedLimit.Release(min(b.reservedBytes, MaxQueuedBytes))
	}
	b.releaseRun()
	b.reservedBytes = 0
	b.batch.Bytes = nil
}

// push adds a batch, and wakes gather. Its error matches backend.ErrUnavailable.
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

// pushQuery adds a query, which the writer answers between two requests.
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

// gather waits briefly for more batches before the next send. answered is the number of batches in the last send, and
// sendTime is how long that took. backlog is true if it had several batches, and one of at least largeBatchBytes.
//
// A producer with several requests in flight sends a new one for each response, so as many batches as were answered are
// probably about to arrive. If the next send left without them, they would wait for all of it, and each send would
// carry only half of that producer's requests.
func (q *queue) gather(answered int, backlog bool, sendTime time.Duration) {
	queued, bytes := q.size()
	expected := answered + queued // the length of the queue once the answered batches have successors
	// A single batch suggests a producer with one request in flight, which a wait would only delay.
	if expected < 2 || sendTime < minSendTimeToGather {
		return
	}
	wait := sendTime
	if !backlog {
		wait /= gatherDivisor
	}
	timeout := time.After(min(wait, maxGatherWait))
	for queued < expected && bytes < maxGatherBytes {
		select {
		case <-q.pushed:
		case <-timeout:
			return
		}
		queued, bytes = q.size()
	}
}

func (q *queue) size() (batches, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, b := range q.batches {
		bytes += len(b.run.Bytes)
	}
	return len(q.batches), bytes
}

// take removes and returns the batches of the next send, and all queries. If there are none of
// either, the writer's goroutine must return, because the next push starts another.
func (q *queue) take() (batches []*pendingBatch, queries []*query) {
	q.mu.Lock()
	defer q.mu.Unlock()
	queries = q.queries
	q.queries = nil
	n := q.nextSendLen()
	if n == 0 {
		q.running = len(queries) > 0 // with queries to answer, the goroutine will call take again
		q.batches = nil
		return nil, queries
	}
	batches = slices.Clone(q.batches[:n])
	q.batches = slices.Delete(q.batches, 0, n)
	q.takenCount += int64(n)
	return batches, queries
}

// nextSendLen returns how many of the first batches fit in one send. The first always does. The
// caller holds mu.
func (q *queue) nextSendLen() int {
	var bytes int64
	var messages int
	for i, b := range q.batches {
		bytes += int64(len(b.run.Bytes))
		messages += len(b.run.Entries)
		full := bytes > q.maxSendBytes || messages > maxSendMessages || i == maxSendBatches
		if full && i > 0 {
			return i
		}
	}
	return len(q.batches)
}

// Reject fails everything that is queued, and everything that arrives until Accept.
func (q *queue) Reject(cause error) {
	q.mu.Lock()
	batches, queries := q.batches, q.queries
	q.batches, q.queries = nil, nil
	if !q.closed {
		q.rejectErr = cause
	}
	q.mu.Unlock()
	for _, asked := range queries {
		asked.result <- queryResult{err: cause}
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
