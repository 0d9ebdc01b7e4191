package journal

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/clientdriver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/notify"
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

// Options configures a journal. Only Stream is required.
type Options struct {
	// Sends, if set, is told which connections an untimed lease names. The journal's own
	// requests must not depend on it.
	Sends driver.SendGate
	// Stream holds only the journal's topics. It is created if missing.
	Stream string
	// Host and PID identify this gateway to one that is refused the lease. They
	// default to those of the process.
	Host string
	PID  int
	// Log gets one line per event that an operator can act on; nil drops them.
	Log *zap.Logger
	// Renew is the longest time without a write before the owner renews its lease
	// (0 means 5s). TTL is how long another gateway waits for a write before taking
	// over (0 means 15s), and must be well above Renew.
	Renew, TTL time.Duration
	// Patience is how long commits wait for a stalled log before they fail as
	// unavailable (0 means 1s). Writes that take over half of it count as slow, and extend it.
	Patience time.Duration
	// FloorBytes and FloorRecords set when a log is cut: when it exceeds a floor
	// plus four times its content (0 means 8 MiB and 20,000 records).
	FloorBytes, FloorRecords int64
	// AcceptLoss opens a log even if the server has lost acknowledged records from
	// it. Otherwise that is an error.
	AcceptLoss bool
	// Unsaved, if set, is true while the journal waits for a restart of the server
	// because the server failed to write the log to its disk. That can happen in Open.
	Unsaved *atomic.Bool
	// Fsync creates the journal's topics so that records survive a power loss, on a
	// server that sets durability per topic. Otherwise they survive kill -9 of that server.
	Fsync bool
	// LeaseTime, if set, makes the lease a timed one: every other gateway waits that long
	// after the owner's last record, whatever the server says about the owner's connections.
	// Renew then defaults to a fifth of it. TTL still applies to other owners' untimed leases.
	LeaseTime time.Duration
	// Standby makes Open follow the journal of a live owner until its lease ends, instead of
	// failing with *OwnedError. The journal is lost when its own lease expires. LeaseTime
	// defaults to TTL.
	Standby bool
	// Follower, if set, receives the progress of a standby.
	Follower *Follower
	// PeerAddress, if set, is where other active gateways reach this one. It is stored in the
	// lease, which raises the journal's format to version 3 for good. It needs Standby.
	PeerAddress string
	// Gate, if set, can refuse the journal because of its content.
	Gate Gate
	// Grace, if set, is how long after a renewal Current succeeds without waiting for the next. A
	// standby takes over after that time if the owner seems dead. Renew then defaults to a third
	// of it. It grows while writes are slow. It needs Standby, and reserves the key "grace".
	Grace time.Duration
	// StoreSlowWrites makes SlowWrite work, and reserves the key "grace".
	StoreSlowWrites bool
	// ID is the Journal.Holder, which must never have been used before. The default is random.
	ID uuid.UUID
	// Predecessors are the IDs of journals that are closed. A standby does not wait for their leases.
	Predecessors lease.Predecessors
	// Deployment, if set, connects a standby with the other active gateways.
	Deployment Deployment
}

// closeTimeout limits a graceful shutdown.
const closeTimeout = 3 * time.Second

// Journal is a log that this gateway owns. All methods are safe for concurrent
// use.
type Journal struct {
	stream  *stream
	holder  *holder
	opts    Options
	content *live
	live    context.Context // canceled to abort the loop
	drop    context.CancelFunc
	done    chan struct{} // the loop has ended
	queue   *commitQueue

	// Only the loop uses the fields below.

	log      *topicLog
	retryCut time.Time
	short    bool // the server has lost the end of the log
}

// Open acquires the journal and replays it. While the server is unreachable, or
// another gateway may still own the journal, it waits until ctx ends.
//
// It returns *OwnedError if a live gateway owns the journal, and backend.ErrStorage
// if the log is unreadable or truncated (see Options.AcceptLoss).
func Open(ctx context.Context, c Client, opts Options) (*Journal, error) {
	return OpenDriver(ctx, clientdriver.Wrap(c), opts)
}

// OpenDriver is Open for a server of any supported version. Only the Iggy backend can
// call it, because drivers are internal.
func OpenDriver(ctx context.Context, server driver.Storage, opts Options) (*Journal, error) {
	opts = opts.withDefaults()
	s := newStream(server, opts)
	h := newHolder(s, opts)
	log, err := acquire(ctx, s, h, opts)
	if err != nil {
		return nil, fmt.Errorf("journal in stream %s: %w", opts.Stream, err)
	}
	j := &Journal{
		opts: opts, content: log.state.content, queue: newCommitQueue(opts.Stream, opts.Log), done: make(chan struct{}),
		stream: s, holder: h, log: log,
	}
	j.live, j.drop = context.WithCancel(context.WithoutCancel(ctx))
	j.holder.expired = j.expired
	go j.run()
	if opts.Standby { // the loop may be waiting for the server when the lease expires
		go tasks.Every(j.live, opts.LeaseTime/25, func() bool { return !notify.Closed(j.done) && !j.expired() })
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
// order and before its caller returns. That includes commits whose outcome was unknown, and those
// that a repair of the log finds. changed must be quick, and must neither use the journal nor
// modify its argument. It replaces an earlier function, and nil ends the calls.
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
// backend.ErrTooLarge: the changes exceed MaxCommit. backend.ErrUnavailable: nothing was or will be written.
// backend.ErrOutcomeUnknown: ctx ended before the outcome was known. The journal keeps checking, and View shows the
// changes once they are confirmed to be in the log.
func (j *Journal) Commit(ctx context.Context, changes []Change) error {
	size, err := sizeOf(changes)
	if err != nil || len(changes) == 0 {
		return err
	}
	return j.submit(ctx, &commit{}, appendChanges(make([]byte, 0, size), changes))
}

// submit queues a commit with its encoded changes, if they are known, and waits for the result.
func (j *Journal) submit(ctx context.Context, c *commit, changes []byte) error {
	c.entry, c.done, c.size = newEntry(record{kind: kindChanges, changes: changes}), make(chan struct{}), max(c.size, len(changes))
	if j.expired() {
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
