package recovery

import (
	"context"
	"errors"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/txn"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// This file defines Loss, with its locks and the requests that it makes for package loss. That package does no I/O:
// when it needs to know more, such as the log's first message, it returns a question, and Loss.answer asks the server.
// Package partition creates a Loss for each partition, and supplies its callbacks.

// LossBounds is what a Loss needs of a bounds.Tracker.
type LossBounds interface {
	Snapshot() bounds.Snapshot
	Visible() backend.Bounds
	KnownEnd() message.Position
	Reached() (message.Position, int64)
	RequireOffset(end int64)
	ObserveDurable(message.Position)
	ConfirmEnd(message.Position)
	ForgetStart()
	RecordLoss(from message.Position, noticed uint64) message.Position
	Refuse(refusal error) (news bool)
	RestoreUpTo(before logend.Lineage, end message.Position)
	Restore()
	Rewind(message.Position)
}

// Loss finds out whether one partition has lost records, and acts on that. It sends the requests, and package
// loss decides from their results; read that package's comment first. tail.go handles a truncated log,
// bases.go a missing or damaged base, and accept.go an operator's consent to a loss.
//
// Only Loss accepts a truncation, which resets state in the journal, such as the log end offset. If other code read
// that state before the truncation and stored it afterwards, it would bring the lost offsets back. So such code runs
// within BetweenTruncations, Checkpoints.Exclusively or txn.Index.BetweenCheckpoints. A truncation holds all three
// locks.
//
// Locks are taken in this order: Measuring or base.busy, recreating, truncating, txn.Index's, Checkpoints'.
type Loss struct {
	Partition        *part.Identity
	Bounds           LossBounds
	Checkpoint       *bounds.Checkpoint
	Hidden           *bounds.Hidden // what readers skip: holes, discarded and compacted records
	Watchers         *watch.List    // the consumers that wait for records
	Txns             *txn.Index
	Stored           *stored.Log // polls the log in Iggy
	Format           format.Format
	Bases            *base.Store
	Incarnations     driver.Incarnations
	AcceptTruncation bool // iggy.accept_truncation: a lost end needs no operator's consent
	Checkpoints      *Checkpoints
	// RaiseEpoch gives the partition a new leader epoch, by which clients detect a truncation.
	RaiseEpoch func(context.Context) error
	// Confirm returns an error if the topic was deleted. Iggy's responses may then be about a new topic of the same
	// name.
	Confirm       func(context.Context) error
	ForgetRecords func() // drops what is cached about the log's content
	// SaveState replaces the compaction state old with next, in the journal and in memory.
	SaveState     func(ctx context.Context, old, next *cleaner.State) error
	ReportOverrun func(context.Context) // warns that Iggy has deleted segments which no base has copied

	Measuring  part.Mutex   // held while holes are measured or accepted
	recreating iolock.Mutex // held while a new incarnation is handled
	truncating iolock.Mutex // held during a truncation, and by BetweenTruncations
	base       baseCheck
}

// Open must be called before any other method. It passes the incarnation that the journal has to the driver. The driver
// compares that with the server's, and so notices if the partition has been recreated.
func (r *Loss) Open() {
	r.Measuring = part.NewMutex()
	r.base.busy = part.NewMutex()
	r.base.opened = time.Now()
	if r.storedIncarnation() != 0 { // the journal has one
		r.Incarnations.SetIncarnation(r.Partition.At, r.Partition.Index, r.storedIncarnation())
	}
}

// diagnose returns the verdict of package loss on some facts, and answers that package's questions on the way. It only
// reads: no record changes, and nothing that is known about the log's bounds.
func (r *Loss) diagnose(ctx context.Context, f loss.Facts) (loss.Verdict, error) {
	return loss.Inquire(f, func(q loss.Question) (loss.Answer, error) { return r.answer(ctx, q) })
}

// answer sends the request that answers a question of the diagnosis.
func (r *Loss) answer(ctx context.Context, q loss.Question) (a loss.Answer, err error) {
	switch q.About {
	case loss.FirstMessage:
		return r.peek(ctx, iggcon.FirstPollingStrategy(), q.Optional)
	case loss.NextMessage: // the first from the position At on
		return r.peek(ctx, iggcon.OffsetPollingStrategy(uint64(q.At)), q.Optional) // #nosec G115 -- a wrong position only finds nothing
	case loss.ServerTime: // a time that the server's clock had passed at q.Time
		a.Time = r.Stored.Clock.Before(ctx, q.Time)
	case loss.BaseNames, loss.NewBaseNames: // the partition's bases in Iggy
		// ListAfter may reuse a list that was made after the given time. BaseNames is content with any list since this
		// gateway got the partition, while NewBaseNames needs a fresh one.
		after := r.base.opened
		if q.About == loss.NewBaseNames {
			after = time.Now()
		}
		a.Names, err = r.Bases.ListAfter(ctx, after)
		if q.Optional && errors.Is(err, backend.ErrStorage) {
			return a, nil // the diagnosis can do without this list, so a denied one counts as empty
		}
	case loss.Trailer: // the description that is stored in the base with that name
		a.Base, err = r.Bases.Describe(ctx, q.Name)
		if errors.Is(err, base.ErrUnusable) {
			a.Unusable = err
			return a, nil
		}
	}
	return a, err
}

// peek answers a question about a message by polling just that one. If the question is optional, and the message is
// unreadable, the answer is the same as if there were none.
func (r *Loss) peek(ctx context.Context, from iggcon.PollingStrategy, optional bool) (loss.Answer, error) {
	polled, err := r.Stored.Peek(ctx, from, 1)
	defer polled.Release()
	if len(polled.Messages) > 0 {
		m := &polled.Messages[0]
		return loss.Answer{Message: logend.LandmarkOf(m), Padding: isPadding(m)}, nil // a landmark identifies a message
	}
	if optional && driver.Unreadable(err) {
		return loss.Answer{}, nil
	}
	return loss.Answer{}, err
}

// Known returns the most serious loss that has been found so far, or the zero Finding. It sends no request.
func (r *Loss) Known() (found loss.Finding) {
	s := r.Bounds.Snapshot()
	if s.Lineage.Lost {
		// s.Loss is the error with which the partition is refused. After a restart, the lost offsets are unknown
		// until the first poll.
		last, _ := errors.AsType[loss.Refusal](s.Loss)
		return loss.Finding{Cause: loss.Truncated, Loss: backend.Loss{From: last.Finding.From, To: last.Finding.To}, Refused: true}
	}
	if refused := r.base.refusal.Load(); refused != nil { // CheckBase has refused the partition
		return refused.Finding
	}
	if holes := r.Hidden.Holes.Pending(); len(holes) > 0 { // those that are not accepted
		found = loss.OfHole(holes[0])
		// A hole stops writes to the partition in three cases:
		//   - Polls have not shown both bounds of the log (!s.Known).
		//   - The log end offset is unknown, because offsets are known only up to s.Tail, which is before the end.
		//   - The transaction index has not reached the end (Lags), so the hole may hide a transaction marker.
		hidesEnd := !s.Known() || s.Tail.Position < s.End
		found.Refused = hidesEnd || r.Txns.Lags()
		return found
	}
	if page, damaged := r.DamagedPage(); damaged { // an unreadable part of the base
		return loss.Finding{Cause: loss.DamagedPage, Loss: page.Offsets()}
	}
	return found
}

// Checkpoints is a lock that all partitions share. The periodic checkpoint holds it while it reads their log end
// offsets and stores them in the journal, and so does the acceptance of a truncation. Otherwise a checkpoint could read
// the end 100, a truncation could store 90, and the checkpoint could then overwrite that with 100.
type Checkpoints struct{ busy *semaphore.Weighted }

// NewCheckpoints returns the Checkpoints that all partitions of a gateway share.
func NewCheckpoints() *Checkpoints { return &Checkpoints{semaphore.NewWeighted(1)} }

// Exclusively calls do when no other such call is in progress, unless ctx ends first.
func (c *Checkpoints) Exclusively(ctx context.Context, do func() error) error {
	if err := c.busy.Acquire(ctx, 1); err != nil {
		return errors.Join(backend.ErrUnavailable, err)
	}
	defer c.busy.Release(1)
	return do()
}

// BetweenTruncations calls do after any truncation in progress, and before the next. do must not poll, because a poll
// that finds a truncation takes the same lock.
func (r *Loss) BetweenTruncations(do func() error) error {
	r.truncating.Lock()
	defer r.truncating.Unlock()
	return do()
}

// pausePartition calls do while it holds the locks that exclude other truncations of this partition, and the saving of
// its transaction index.
func (r *Loss) pausePartition(do func() error) error {
	return r.BetweenTruncations(func() error { return r.Txns.BetweenCheckpoints(do) })
}

// pauseAll is like pausePartition, but also holds Checkpoints, so that no log end offset is stored meanwhile.
func (r *Loss) pauseAll(ctx context.Context, do func() error) error {
	return r.pausePartition(func() error { return r.Checkpoints.Exclusively(ctx, do) })
}
