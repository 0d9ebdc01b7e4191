// Package txn keeps the index of the transactions in a partition's log, from which readers get the last
// stable offset and the aborted transactions.
//
// The log is the source of truth, and the index follows it. The writer applies the batches that it has
// stored. [Index.CatchUp] reads and applies whatever else appears in the log: the tail after a restart,
// sends of unknown outcome, and messages of native clients. The last stable offset never passes the offset
// up to which the index has applied the log.
//
// Only an active partition does any of this. The writer marks a partition as active in the journal before
// a transactional send, and it stays so while transactions continue. A commit therefore does not have to
// write to the journal.
//
// # Terms
//
//	journal     the gateway's metadata log in Iggy
//	position    Iggy's number for a message, which may hold one record or a whole batch
//	native      said of a client that uses Iggy directly
//	marker      the control batch that commits or aborts a producer's transaction in this partition
//	request     one send of the partition's writer to Iggy, with one or more batches
//	checkpoint  the copy of the index in the journal (checkpoint.go)
//	active      said of a partition whose log may have transactional messages that its checkpoint lacks
//	loss        a range of offsets that Iggy has lost, and that an operator has given up (loss.go)
//
// A truncation is the loss of a log's end, and a hole is an unreadable range within it. A rewrite copies the older
// records of a compacted partition into a base, and the log takes over at an offset called the cut. The compaction
// state names the base, and the offsets that compaction hides from readers.
package txn

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/backend/watch"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// This file defines Index, and keeps it in step with the log. Readers call Stable. Before a request, package writer
// calls CatchUp, then Admit to check each batch, and then BeginRequest. After the request it calls ApplyRequest or
// EndRequest. Kafka's rules for transactions are in txnindex.Index, to which this type adds the I/O and a lock.

// Settings are what the indexes of all partitions have in common.
type Settings struct {
	Now                func() time.Time
	Clock              *clock.Clock
	ProducerExpiration time.Duration
	// MaxAborted limits the memory for aborted transactions. Once AbortedCount reaches it, no transaction can begin.
	MaxAborted int64
	// AbortedCount is the number of aborted transactions in all indexes, as of the last checkpoint.
	AbortedCount atomic.Int64
}

// Bounds is what an Index needs of a bounds.Tracker, which knows where the log starts and ends: as Positions in Iggy,
// and as the offsets that are Visible to clients.
type Bounds interface {
	Snapshot() bounds.Snapshot
	Visible() backend.Bounds
	VisibleAt(bounds.Snapshot) backend.Bounds
	Positions() bounds.Extent
	TruncationCount() int
	StartConfirmedAt(bounds.Snapshot) time.Time
	RequireOffset(end int64)
	Truncate(at message.Mark)
}

// Index is the transactional state of a partition.
//
// Invariant: the index has applied exactly the log before appliedEnd.
type Index struct {
	partition *part.Identity
	*Settings
	bounds      Bounds
	hidden      *bounds.Hidden
	watchers    *watch.List  // the consumers that wait for records
	catchUpLock part.Mutex   // held while the log is read into the index
	saveLock    iolock.Mutex // held while a checkpoint is stored

	mu    sync.Mutex // guards the rest
	index txnindex.Index
	// active is false if the log has no transactional message at or after appliedEnd.
	active bool
	// appliedEnd is the offset before which the index has applied the log.
	appliedEnd int64
	// sending is true while the writer has a request in flight, which it will apply itself.
	sending           bool
	lastTransactionAt time.Time // the time of the last transactional send, or else of Load
	// writerHasSent is true once this gateway's writer has begun a request. The writer calls CatchUp first, so the
	// index has then seen everything that earlier gateways wrote. LossChanges (loss.go) relies on that.
	writerHasSent bool
	// pendingLosses are the accepted losses that the index has yet to apply, in the order of their offsets.
	pendingLosses []txnindex.Loss
	// lastCompaction is the compaction state that shrinkIndex (checkpoint.go) has handled last.
	lastCompaction *cleaner.State
	// abortsForgottenBefore is the offset below which shrinkIndex may have forgotten the aborted transactions that
	// compaction hides. The index still has every one whose marker is at or after that offset.
	abortsForgottenBefore int64
	saved                 savedState // what is known about the checkpoint in the journal
}

// Stable returns the log's bounds, its last stable offset and its aborted transactions. It sends no request. In an
// active partition, the last stable offset is at most appliedEnd, because the rest of the log may begin a transaction.
func (t *Index) Stable() backend.Stable {
	stable, _ := t.StableWithSnapshot()
	return stable
}

// StableWithSnapshot is like Stable, and also returns the snapshot of the bounds that it used.
func (t *Index) StableWithSnapshot() (backend.Stable, bounds.Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bounds.Snapshot()
	stable := t.index.Stable(t.bounds.VisibleAt(s))
	if t.active {
		stable.LastStable = max(min(stable.LastStable, t.appliedEnd), stable.Start)
	}
	return stable, s
}

// TruncateLogAndIndex truncates the partition's bounds, and resets the index under the same lock. So no reader
// combines the new bounds with the old index.
func (t *Index) TruncateLogAndIndex(at message.Mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.startOver()
	t.bounds.Truncate(at)
}

// unapplied returns the range of offsets that CatchUp has to read, and how often the log has been truncated so far. The
// range is empty if the partition is inactive, or while the writer has a request in flight.
func (t *Index) unapplied() (from, to int64, truncationCount int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.active || t.sending {
		return 0, 0, 0
	}
	return t.appliedEnd, t.bounds.Visible().End, t.bounds.TruncationCount()
}

// LagsBehindLog reports whether CatchUp has anything to read.
func (t *Index) LagsBehindLog() bool {
	from, to, _ := t.unapplied()
	return from < to
}

// CatchUp reads the log from appliedEnd to its end, and applies it to the index. After an error, the next call continues
// where this one has stopped.
func (t *Index) CatchUp(ctx context.Context, log *stored.Scanner, f format.Format) error {
	if !t.LagsBehindLog() {
		return nil
	}
	if err := t.catchUpLock.Lock(ctx); err != nil {
		return err
	}
	defer t.catchUpLock.Unlock()
	from, to, truncationCount := t.unapplied()
	if from >= to {
		return nil
	}
	defer t.watchers.Wake()
	// The scan skips the offsets below the cut. Readers get those from the base, which has only committed records. And
	// the log may have lost the markers there, so that transactions would seem to be open.
	from = max(from, t.hidden.Base().Cut)
	span, err := format.Span(ctx, f, from, to) // the positions of these offsets
	if err != nil {
		return err
	}
	start := max(span.Start, t.bounds.Positions().Start)
	err = log.ScanToTornTail(ctx, start, span.End, func(m *message.Message) bool {
		// next is the offset after the message. A message that readers skip has no offsets, and then counts is false.
		_, next, counts := f.Offsets(m)
		if b, ok := f.Transactional(m); ok { // part of a transaction, or a marker
			return t.advance(truncationCount, next, &b, t.Clock.LocalMs(m.Header.Timestamp))
		}
		if !counts {
			return true
		}
		return t.advance(truncationCount, next, nil, 0)
	})
	// A torn tail is unreadable messages at the log's end. They may become readable and hold a transaction, so the
	// index stays before them.
	if tail, torn := errors.AsType[stored.TornTail](err); torn {
		to, err = f.OffsetAt(ctx, tail.Range.First)
	}
	if err != nil {
		return err
	}
	current := t.advance(truncationCount, to, nil, 0)
	if !current {
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, stored.ErrTruncatedMeanwhile)
	}
	return nil
}

// advance applies b, unless it is nil, and moves appliedEnd to the offset next. storedAt is when b was appended, in ms.
// truncationCount is what unapplied returned when the caller began to read. If the log has been truncated since,
// what the caller has read may be gone, so advance changes nothing and returns false.
func (t *Index) advance(truncationCount int, next int64, b *record.Batch, storedAt int64) (current bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bounds.TruncationCount() != truncationCount {
		return false
	}
	if next <= t.appliedEnd {
		return true
	}
	t.appliedEnd = next
	// The log may have lost markers before b, or before next. Their stored outcomes end those transactions instead.
	if b != nil {
		t.applyLostOutcomes(b.BaseOffset)
		t.index.Apply(b, storedAt)
	}
	t.applyLostOutcomes(next)
	return true
}

// Admit checks a batch against the rules for transactions, and returns the error with which the writer must reject it,
// or nil. If the batch is a transaction marker, the argument marker describes it. Otherwise guard, which comes from
// Index.Guard, shows that the batch belongs to an ongoing transaction.
//
// The writer has already checked the batch's sequence number, and passes in three results: whether the partition knows
// the producer (producerKnown), whether the batch is a retry (duplicate), and that check's error (sequenceErr). Admit
// returns sequenceErr unchanged, unless the batch has an outdated producer epoch. It then reports that instead, with
// fenced set.
func (t *Index) Admit(b *record.Batch, marker *backend.Marker, guard backend.Guard, producerKnown, duplicate bool, sequenceErr error, now int64) (fenced bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if marker != nil {
		// The writer has called AbortIfInDoubt before it queued the marker. If the marker would change again, there has
		// been a new loss.
		if t.index.Resolve(*marker) != *marker {
			return false, fmt.Errorf("%w: the log has lost records since the marker was queued", backend.ErrUnavailable)
		}
		_, err = t.index.CheckMarker(*marker, now)
		return false, err
	}
	if err := t.index.CheckEpoch(b.ProducerID, b.ProducerEpoch); err != nil {
		return true, err
	}
	if duplicate || sequenceErr != nil {
		return false, sequenceErr
	}
	if err := t.index.Admit(b, guard, producerKnown); err != nil {
		return false, err
	}
	beginsTransaction := b.Transactional() && !t.index.IsOpen(b.ProducerID)
	if beginsTransaction && t.AbortedCount.Load() >= t.MaxAborted {
		return false, fmt.Errorf("%w: the logs hold the maximum of %d aborted transactions; delete or compact older records", backend.ErrStorage, t.MaxAborted)
	}
	return false, nil
}

// InTransaction reports whether a producer has an open transaction.
func (t *Index) InTransaction(producerID int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.IsOpen(producerID)
}

// BeginRequest is called before the writer sends a request that begins at firstOffset. Until ApplyRequest or
// EndRequest, CatchUp does nothing, because the writer applies its own batches without reading them back. If the
// request is transactional, BeginRequest makes sure that the journal has the partition as active.
func (t *Index) BeginRequest(ctx context.Context, firstOffset int64, transactional bool) error {
	t.mu.Lock()
	t.sending = true
	t.writerHasSent = true
	if transactional {
		t.lastTransactionAt = t.Now()
	}
	savedAsActive := t.saved.active
	t.mu.Unlock()
	if !transactional || savedAsActive {
		return nil
	}
	return t.activate(ctx, firstOffset)
}

// ApplyRequest applies the batches of a request that was stored, and ends the request. The batches have their final
// offsets. If they do not begin at appliedEnd, because other messages came first, it leaves all of them to CatchUp.
func (t *Index) ApplyRequest(batches []record.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sending = false
	if !t.active || t.appliedEnd != batches[0].BaseOffset {
		return
	}
	now := t.Now().UnixMilli()
	for i := range batches {
		t.index.Apply(&batches[i], now)
	}
	t.appliedEnd = batches[len(batches)-1].LastOffset() + 1
}

// EndRequest ends a request, if ApplyRequest has not done so. A failed request may still have left messages in the log,
// so it wakes the waiting readers, which then call CatchUp.
func (t *Index) EndRequest() {
	t.mu.Lock()
	wake := t.sending && t.active
	t.sending = false
	t.mu.Unlock()
	if wake {
		t.watchers.Wake()
	}
}

// Guard returns the permission to append one transactional batch, which is valid until the marker of its transaction.
// It implements backend.Transactions.GuardAppend.
func (t *Index) Guard(w backend.TransactionalWrite) (backend.Guard, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Guard(w, t.Now().UnixMilli())
}

// Producers describes the transactional producers.
func (t *Index) Producers() []backend.TransactionalProducer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Describe(t.partition.ID, t.Now().UnixMilli(), t.ProducerExpiration.Milliseconds())
}

// OpenTransactions returns the open transactions. If active is true, the log beyond the index may have more.
func (t *Index) OpenTransactions() (open []backend.TransactionalProducer, active bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Open(t.partition.ID), t.active
}
