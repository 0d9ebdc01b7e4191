package journal

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Change sets a key, or deletes it when Value is nil.
type Change struct {
	Key   string
	Value []byte
}

// View is the current content of a Journal.
type View interface {
	Get(key string) ([]byte, bool)
	// Scan yields a snapshot of the pairs whose keys begin with prefix, in key
	// order. Values must not be modified.
	Scan(prefix string) iter.Seq2[string, []byte]
}

// closeTimeout limits a graceful shutdown.
const closeTimeout = 3 * time.Second

// Journal is a log that this gateway owns. All methods are safe for concurrent
// use.
type Journal struct {
	opts    Options
	content *live
	queue   *commitQueue
	holder  *holder            // callers use only its id and held
	drop    context.CancelFunc // aborts the loop
	done    chan struct{}      // the loop has ended

	// Only the loop uses the fields below.

	stream       *stream
	log          *topicLog   // the current generation
	write        *write      // the unfinished write, or nil
	compaction   *compaction // the running compaction, or nil
	compactAfter time.Time   // postpones the next one after a failure
}

// Open acquires the journal and replays it. While the server is unreachable, or
// another gateway may still own the journal, it waits until ctx ends.
//
// It returns *OwnedError if a live gateway owns the journal, and backend.ErrStorage
// if the log is unreadable or truncated (see Options.AcceptLoss).
func Open(ctx context.Context, server driver.Storage, opts Options) (*Journal, error) {
	opts = opts.withDefaults()
	s := newStream(server, opts)
	h := newHolder(s, opts)
	log, err := acquire(ctx, s, h, opts)
	if err != nil {
		return nil, fmt.Errorf("journal in stream %s: %w", opts.Stream, err)
	}
	running, drop := context.WithCancel(context.WithoutCancel(ctx))
	j := &Journal{
		opts: opts, content: log.state.content, queue: newCommitQueue(opts.Stream, opts.Log), holder: h,
		drop: drop, done: make(chan struct{}), stream: s, log: log,
	}
	h.endIfExpired = j.endIfExpired
	h.refused = j.queue.noteRefusal
	go j.run(running)
	if opts.Mode.standsBy() { // the loop may be waiting for the server when the lease expires
		go tasks.Every(running, opts.LeaseTime/25, func() bool { return !tasks.Closed(j.done) && !j.endIfExpired() })
	}
	return j, nil
}

// Get returns the value of a key. The value must not be modified.
func (j *Journal) Get(key string) ([]byte, bool) { return j.content.Get(key) }

// Scan implements View.
func (j *Journal) Scan(prefix string) iter.Seq2[string, []byte] { return j.content.Scan(prefix) }

// Holder returns the random ID under which this gateway holds the lease; see Follower.Holder.
func (j *Journal) Holder() uuid.UUID { return j.holder.id }

// Watch passes the whole content to changed, and then every commit as it becomes visible, in
// order and before that Commit returns. That includes commits whose outcome was unknown, and those
// that a repair of the log finds. changed must be quick, and must neither use the journal nor
// modify its argument. Watch replaces an earlier function, and nil ends the calls.
func (j *Journal) Watch(changed func([]Change)) { j.content.watch(changed) }

// Size returns the bytes of all keys and values, which are in memory.
func (j *Journal) Size() int64 {
	_, bytes := j.content.size()
	return bytes
}

// Lost is closed when the journal fails permanently: another gateway has taken
// it over, or its log is gone. Err returns the reason.
func (j *Journal) Lost() <-chan struct{} { return j.queue.lost }

// Err returns why the journal rejects commits, or nil if it accepts them.
func (j *Journal) Err() error { return j.queue.err() }

// Commit applies the changes atomically and in order. When it returns nil they
// are in the log, and a crash keeps all of them or none. Concurrent calls share
// a send.
//
// It can return these errors:
//
//   - backend.ErrTooLarge: the changes exceed MaxCommit.
//   - backend.ErrUnavailable: nothing was or will be written.
//   - backend.ErrOutcomeUnknown: ctx ended before the outcome was known. The journal keeps checking, and View
//     shows the changes once they are confirmed to be in the log.
func (j *Journal) Commit(ctx context.Context, changes []Change) error {
	return j.commitChanges(ctx, &commit{}, changes)
}

// CommitPipelined is Commit, and calls backend.Queued once no later commit can overtake this one. Commit must not do
// so: its context may be that of an Append whose batches are not queued yet.
func (j *Journal) CommitPipelined(ctx context.Context, changes []Change) error {
	return j.commitChanges(ctx, &commit{pipelined: true}, changes)
}

func (j *Journal) commitChanges(ctx context.Context, c *commit, changes []Change) error {
	size, err := sizeOf(changes)
	if err != nil || len(changes) == 0 {
		return err
	}
	return j.submit(ctx, c, appendChanges(make([]byte, 0, size), changes))
}

// submit queues a commit with its encoded changes, if they are known, and waits for the result.
func (j *Journal) submit(ctx context.Context, c *commit, changes []byte) error {
	c.entry = newEntry(record{kind: kindChanges, changes: changes})
	c.done = make(chan struct{})
	c.size = max(c.size, len(changes))
	if j.endIfExpired() {
		return j.Err()
	}
	return j.queue.submit(ctx, c)
}

// Close finishes in-flight commits, releases the lease and stops the journal.
// It takes at most a few seconds.
func (j *Journal) Close() error {
	j.queue.close()
	timer := time.AfterFunc(closeTimeout, j.drop)
	defer timer.Stop()
	<-j.done
	j.drop()
	if err := j.Err(); !errors.Is(err, errClosed) {
		return err
	}
	return nil
}
