package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	maxGroupRecords = 1000
	// maxGroupBytes limits the size of one send, unless one record is larger.
	maxGroupBytes = 4 << 20
	// maxWaiting limits the bytes of queued commits.
	maxWaiting = 64 << 20
)

var (
	errClosed    = fmt.Errorf("%w: the journal is closed", backend.ErrUnavailable)
	errStalled   = fmt.Errorf("%w: the journal is waiting for the Iggy server", backend.ErrUnavailable)
	errQueueFull = fmt.Errorf("%w: the journal's write queue is full", backend.ErrUnavailable)
)

// commit is a call of Commit, Amend or AmendFor.
type commit struct {
	*entry
	decide func() []Change // set by Amend; returns the changes when the commit is processed
	writer uuid.UUID       // set by AmendFor
	size   int             // of the changes
	done   chan struct{}
	err    error // valid after done
	taken  bool  // the loop has dequeued it

	pipelined bool // set by CommitPipelined
}

// answer completes a commit.
func (c *commit) answer(err error) {
	c.err = err
	close(c.done)
}

// commitQueue holds the commits that wait for the loop. It rejects commits while it is full or the loop
// is stalled, and for good once the journal is closed or lost. It is safe for concurrent use.
type commitQueue struct {
	stream  string
	log     *zap.Logger
	wake    chan struct{} // the loop has work
	closing chan struct{}
	lost    chan struct{}

	mu       sync.Mutex
	waiting  []*commit
	bytes    int64       // of waiting
	watchdog *time.Timer // between watch and unwatch
	stalled  bool        // the watchdog has fired
	warned   bool        // the log has reported a stall, but not yet the recovery
	refusal  error       // the server's latest error since watch, or nil
	ended    error       // why commits are rejected for good
}

func newCommitQueue(stream string, log *zap.Logger) *commitQueue {
	return &commitQueue{stream: stream, log: log, wake: make(chan struct{}, 1), closing: make(chan struct{}), lost: make(chan struct{})}
}

// submit queues a commit, and waits for its result.
func (q *commitQueue) submit(ctx context.Context, c *commit) error {
	if err := q.enqueue(c); err != nil {
		return err
	}
	if c.pipelined {
		backend.Queued(ctx)
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return q.abandon(c, ctx.Err())
	}
}

func (q *commitQueue) enqueue(c *commit) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	size := int64(c.size)
	switch {
	case q.ended != nil:
		return q.ended
	case q.stalled:
		return q.stallError()
	case q.bytes+size > maxWaiting && len(q.waiting) > 0:
		return errQueueFull
	}
	q.waiting = append(q.waiting, c)
	q.bytes += size
	q.notify()
	return nil
}

// notify wakes the loop.
func (q *commitQueue) notify() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// abandon handles a commit whose caller has stopped waiting.
func (q *commitQueue) abandon(c *commit, cause error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if tasks.Closed(c.done) {
		return c.err
	}
	if c.taken {
		return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, cause)
	}
	if i := slices.Index(q.waiting, c); i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
		q.bytes -= int64(c.size)
	}
	return fmt.Errorf("%w: %w", backend.ErrUnavailable, cause)
}

func (q *commitQueue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting) == 0
}

// take dequeues the commits for one send. An Amend is sent alone, and an AmendFor does not share a send
// with an earlier one of the same writer, because each must see its predecessors applied.
func (q *commitQueue) take() []*commit {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := 0, 0
	for n < len(q.waiting) && n < maxGroupRecords-2 { // new terms and a renewal may join them
		c := q.waiting[n]
		size += c.size
		follows := c.writer != uuid.Nil && slices.ContainsFunc(q.waiting[:n], func(other *commit) bool { return other.writer == c.writer })
		if n > 0 && (size > maxGroupBytes || c.alone() || follows) {
			break
		}
		n++
		if c.alone() {
			break
		}
	}
	group := q.waiting[:n:n]
	q.waiting = q.waiting[n:]
	for _, c := range group {
		c.taken = true
		q.bytes -= int64(c.size)
	}
	return group
}

// watch stalls the queue, and fails its commits, unless watch or unwatch is called within a timeout.
func (q *commitQueue) watch(timeout time.Duration) {
	q.unwatch()
	q.mu.Lock()
	defer q.mu.Unlock()
	var watchdog *time.Timer
	watchdog = time.AfterFunc(timeout, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.watchdog == watchdog {
			q.stalled, q.warned = true, true
			q.log.Warn("a journal write is waiting for the Iggy server; commits and other metadata changes are rejected until it completes",
				zap.String("stream", q.stream), zap.Error(q.refusal))
			q.refuseWaiting(q.stallError())
		}
	})
	q.watchdog = watchdog
}

// unwatch stops the watchdog, and ends a stall.
func (q *commitQueue) unwatch() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.watchdog != nil {
		q.watchdog.Stop()
	}
	q.watchdog, q.stalled = nil, false
	q.refusal = nil
}

// noteStored reports the recovery from a stall. Only a stored write shows that, because a stall also ends when its
// write fails.
func (q *commitQueue) noteStored() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.warned && q.ended == nil {
		q.log.Info("the journal accepts metadata changes again", zap.String("stream", q.stream))
	}
	q.warned = false
}

// stall returns the error of a stalled queue from the start of a stall until a write is stored, and otherwise nil. The
// queue accepts commits again whenever a write fails, although nothing has improved.
func (q *commitQueue) stall() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.warned {
		return nil
	}
	return q.stallError()
}

// noteRefusal remembers an error of the server. If the queue stalls, that error is reported as the cause.
func (q *commitQueue) noteRefusal(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.refusal = err
}

// stallError returns the error of a stalled queue. It includes the text of the server's error, so that the
// health report can group it with other failures that have the same cause. It does not wrap that error,
// which belongs to another commit. The caller holds q.mu.
func (q *commitQueue) stallError() error {
	if q.refusal == nil {
		return errStalled
	}
	return fmt.Errorf("%w: %v", errStalled, q.refusal)
}

// close rejects new commits. Those in the queue are still to be written.
func (q *commitQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !tasks.Closed(q.closing) {
		close(q.closing)
		q.ended = cmp.Or(q.ended, errClosed)
	}
}

// lose fails the journal permanently, along with the queued commits.
func (q *commitQueue) lose(cause error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isLost() {
		return
	}
	what := "journal"
	if errors.Is(cause, errExpired) || errors.Is(cause, errFenced) || errors.As(cause, new(*OwnedError)) {
		what = "lease on the journal" // the journal's content is safe
	}
	q.ended = fmt.Errorf("%w: the gateway has lost its %s in stream %s: %w", backend.ErrUnavailable, what, q.stream, cause)
	q.log.Error("the gateway has lost its "+what+" and cannot store metadata any more", zap.String("stream", q.stream), zap.Error(cause))
	q.refuseWaiting(q.ended)
	close(q.lost)
}

func (q *commitQueue) isLost() bool { return tasks.Closed(q.lost) }

// err returns why commits are rejected for good, or nil.
func (q *commitQueue) err() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ended
}

// refuseWaiting fails all queued commits. The caller holds q.mu.
func (q *commitQueue) refuseWaiting(err error) {
	for _, c := range q.waiting {
		c.answer(err)
	}
	q.waiting, q.bytes = nil, 0
}
