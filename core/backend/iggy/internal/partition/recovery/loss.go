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

// This file defines LossHandler, with its locks and the requests that it makes for package loss. That package does no
// I/O: when it needs to know more, such as the log's first message, it returns a question, and LossHandler.answer asks
// the server. Package partition creates a LossHandler for each partition, and supplies its callbacks.

// LossBounds is what a LossHandler needs of a bounds.Tracker.
type LossBounds interface {
	Snapshot() bounds.Snapshot
	Visible() backend.Bounds
	HighestEnd() message.Position
	HighestEndAndOffset() (message.Position, int64)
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

// LossHandler finds out whether one partition has lost records, and acts on that. It sends the requests, and package
// loss decides from their results; read that package's comment first. tail.go handles a truncated log,
// bases.go a missing or damaged base, and accept.go an operator's consent to a loss.
//
// Only LossHandler accepts a truncation, which resets state in the journal, such as the log end offset. If other code
// read that state before the truncation and stored it afterwards, it would bring the lost offsets back. So such code
// runs within BetweenTruncations, CheckpointLock.Exclusively or txn.Index.BetweenCheckpoints. A truncation holds all
// three locks.
//
// Locks are taken in this order: HolesLock or baseCheck.lock, recreationLock, truncationLock, txn.Index's,
// CheckpointLock.
type LossHandler struct {
	Partition        *part.Identity
	Bounds           LossBounds
	Checkpoint       *bounds.Checkpoint
	Hidden           *bounds.Hidden // what readers skip: holes, discarded and compacted records
	Watchers         *watch.List    // the consumers that wait for records
	Txns             *txn.Index
	IggyLog          *stored.Log
	Format           format.Format
	Bases            *base.Store
	Incarnations     driver.Incarnations
	AcceptTruncation bool // iggy.accept_truncation: a lost end needs no operator's consent
	CheckpointLock   *CheckpointLock
	// RaiseEpoch gives the partition a new leader epoch, by which clients detect a truncation.
	RaiseEpoch func(context.Context) error
	// CheckTopicExists returns an error if the topic was deleted. Iggy's responses may then be about a new topic of the
	// same name.
	CheckTopicExists  func(context.Context) error
	DropCachedRecords func()
	// ReplaceCompaction replaces the compaction state old with next, in the journal and in memory.
	ReplaceCompaction     func(ctx context.Context, old, next *cleaner.State) error
	WarnOfDeletedSegments func(context.Context) // for those that no base has copied

	HolesLock      part.Mutex   // held while holes are measured or accepted
	recreationLock iolock.Mutex // held while a new incarnation is handled
	truncationLock iolock.Mutex // held during a truncation, and by BetweenTruncations
	baseCheck      baseCheck
}

// Init must be called before any other method. It passes the incarnation that the journal has to the driver. The driver
// compares that with the server's, and so notices if the partition has been recreated.
func (l *LossHandler) Init() {
	l.HolesLock = part.NewMutex()
	l.baseCheck.lock = part.NewMutex()
	l.baseCheck.openedAt = time.Now()
	if l.storedIncarnation() != 0 { // the journal has one
		l.Incarnations.SetIncarnation(l.Partition.IggyTopic, l.Partition.Index, l.storedIncarnation())
	}
}

// diagnose returns the verdict of package loss on some facts, and answers that package's questions on the way. It only
// reads: no record changes, and nothing that is known about the log's bounds.
func (l *LossHandler) diagnose(ctx context.Context, f loss.Facts) (loss.Verdict, error) {
	return loss.Inquire(f, func(q loss.Question) (loss.Answer, error) { return l.answer(ctx, q) })
}

// answer sends the request that answers a question of the diagnosis.
func (l *LossHandler) answer(ctx context.Context, q loss.Question) (a loss.Answer, err error) {
	switch q.About {
	case loss.FirstMessage:
		return l.peek(ctx, iggcon.FirstPollingStrategy(), q.Optional)
	case loss.MessageFrom:
		return l.peek(ctx, iggcon.OffsetPollingStrategy(uint64(q.Position)), q.Optional) // #nosec G115 -- a wrong position only finds nothing
	case loss.ServerTime: // a time that the server's clock had passed at q.Time
		a.Time = l.IggyLog.Clock.ServerTimeBefore(ctx, q.Time)
	case loss.CachedBaseNames, loss.FreshBaseNames:
		after := l.baseCheck.openedAt // ListAfter may reuse any list that was made after this time
		if q.About == loss.FreshBaseNames {
			after = time.Now()
		}
		a.Names, err = l.Bases.ListAfter(ctx, after)
		if q.Optional && errors.Is(err, backend.ErrStorage) {
			return a, nil // the diagnosis can do without this list, so a denied one counts as empty
		}
	case loss.BaseDescription:
		a.Base, err = l.Bases.Describe(ctx, q.Name)
		if errors.Is(err, base.ErrUnusable) {
			a.UnusableErr = err
			return a, nil
		}
	}
	return a, err
}

// peek answers a question about a message by polling just that one. If the question is optional, and the message is
// unreadable, the answer is the same as if there were none.
func (l *LossHandler) peek(ctx context.Context, from iggcon.PollingStrategy, optional bool) (loss.Answer, error) {
	polled, err := l.IggyLog.Peek(ctx, from, 1)
	defer polled.Release()
	if len(polled.Messages) > 0 {
		m := &polled.Messages[0]
		return loss.Answer{Message: logend.LandmarkOf(m), IsPadding: isPadding(m)}, nil // a landmark identifies a message
	}
	if optional && driver.Unreadable(err) {
		return loss.Answer{}, nil
	}
	return loss.Answer{}, err
}

// KnownLoss returns the most serious loss that has been found so far, or the zero Finding. It sends no request.
func (l *LossHandler) KnownLoss() (found loss.Finding) {
	s := l.Bounds.Snapshot()
	if s.Lineage.Lost {
		// After a restart, the lost offsets are unknown until the first poll.
		last, _ := errors.AsType[loss.Refusal](s.Refusal)
		return loss.Finding{Cause: loss.Truncated, Loss: backend.Loss{From: last.Finding.From, To: last.Finding.To}, Refused: true}
	}
	if refused := l.baseCheck.refusal.Load(); refused != nil { // CheckBase has refused the partition
		return refused.Finding
	}
	if holes := l.Hidden.Holes.Pending(); len(holes) > 0 { // those that are not accepted
		found = loss.OfHole(holes[0])
		// A hole stops writes to the partition if it hides the log's end. It also does if the transaction index has not
		// reached the end, because the hole may then hide a transaction marker.
		hidesEnd := !s.BoundsKnown() || !s.EndOffsetKnown()
		found.Refused = hidesEnd || l.Txns.LagsBehindLog()
		return found
	}
	if page, damaged := l.DamagedPage(); damaged { // an unreadable part of the base
		return loss.Finding{Cause: loss.DamagedPage, Loss: page.Offsets()}
	}
	return found
}

// CheckpointLock is a lock that all partitions share. The periodic checkpoint holds it while it reads their log end
// offsets and stores them in the journal, and so does the acceptance of a truncation. Otherwise a checkpoint could read
// the end 100, a truncation could store 90, and the checkpoint could then overwrite that with 100.
type CheckpointLock struct{ busy *semaphore.Weighted }

// NewCheckpointLock returns the lock that all partitions of a gateway share.
func NewCheckpointLock() *CheckpointLock { return &CheckpointLock{semaphore.NewWeighted(1)} }

// Exclusively calls do when no other such call is in progress, unless ctx ends first.
func (c *CheckpointLock) Exclusively(ctx context.Context, do func() error) error {
	if err := c.busy.Acquire(ctx, 1); err != nil {
		return errors.Join(backend.ErrUnavailable, err)
	}
	defer c.busy.Release(1)
	return do()
}

// BetweenTruncations calls do after any truncation in progress, and before the next. do must not poll, because a poll
// that finds a truncation takes the same lock.
func (l *LossHandler) BetweenTruncations(do func() error) error {
	l.truncationLock.Lock()
	defer l.truncationLock.Unlock()
	return do()
}

// withPartitionLocks calls do while it holds the locks that exclude other truncations of this partition, and the saving
// of its transaction index.
func (l *LossHandler) withPartitionLocks(do func() error) error {
	return l.BetweenTruncations(func() error { return l.Txns.BetweenCheckpoints(do) })
}

// withAllLocks is like withPartitionLocks, but also holds CheckpointLock, so that no log end offset is stored meanwhile.
func (l *LossHandler) withAllLocks(ctx context.Context, do func() error) error {
	return l.withPartitionLocks(func() error { return l.CheckpointLock.Exclusively(ctx, do) })
}
