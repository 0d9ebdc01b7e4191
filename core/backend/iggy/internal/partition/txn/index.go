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
//	journal     the gateway's metadata log in Iggy (Index.who.Meta)
//	position    Iggy's number for a message, which may hold one record or a whole batch
//	native      said of a client that uses Iggy directly
//	marker      the control batch that commits or aborts a producer's transaction in this partition
//	apply       to update the index with a batch of the log
//	request     one send of the partition's writer to Iggy, with one or more batches
//	active      said of a partition whose log may have transactional messages that its checkpoint lacks
//	covered     the offset before which the index, or its checkpoint, has applied the log
//	checkpoint  the copy of the index in the journal (checkpoint.go)
//	loss        a range of offsets that Iggy has lost, and that an operator has given up (loss.go)
//
// A truncation is the loss of a log's end, and a hole is an unreadable range within it. A rewrite copies the older
// records of a compacted partition into a base, and the log takes over at an offset called the cut. The compaction
// state (Index.hidden.Compacted) names the base, and the offsets that compaction hides from readers.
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
	Now   func() time.Time
	Clock *clock.Clock
	// Expiration is how long an idle producer is remembered.
	Expiration time.Duration
	// MaxAborted limits the memory for aborted transactions. Once Aborted reaches it, no transaction can begin.
	MaxAborted int64
	// Aborted is the number of aborted transactions in all indexes, as of the last checkpoint.
	Aborted atomic.Int64
}

// Bounds is what an Index needs of a bounds.Tracker, which knows where the log starts and ends. Stored returns the
// positions in Iggy, and Visible the offsets that clients see.
type Bounds interface {
	Snapshot() bounds.Snapshot
	Visible() backend.Bounds
	VisibleAt(bounds.Snapshot) backend.Bounds
	Stored() bounds.Extent
	TruncationCount() int
	StartConfirmedAt(bounds.Snapshot) time.Time
	RequireOffset(end int64)
	Truncate(at message.Mark)
}

// Index is the transactional state of a partition.
//
// Invariant: the index has applied exactly the log before covered.
type Index struct {
	who *part.Identity // the partition
	*Settings
	bounds    Bounds
	hidden    *bounds.Hidden
	watchers  *watch.List  // the consumers that wait for records
	following part.Mutex   // held while the log is read into the index
	saving    iolock.Mutex // held while a checkpoint is stored

	mu    sync.Mutex // guards the rest
	index txnindex.Index
	// active is false if the log has no transactional message at or after covered.
	active bool
	// covered is the offset before which the index has applied the log.
	covered int64
	// sending is true while the writer has a request in flight, which it will apply itself.
	sending bool
	usedAt  time.Time // the time of the last transactional send, or else of Load
	// written is true once this gateway's writer has begun a request. The writer calls CatchUp first, so the index has
	// then seen everything that earlier gateways wrote. LossChanges (loss.go) relies on that.
	written bool
	// losses are the accepted losses that the index has yet to apply, in the order of their offsets.
	losses []txnindex.Loss
	// compacted and compactedEnd belong to shrinkIndex (checkpoint.go), which forgets the aborted transactions that
	// compaction hides. The field compacted is the compaction state that it has handled last.
	compacted *cleaner.State
	// compactedEnd is the offset below which it may have forgotten some. The index still has every aborted transaction
	// whose marker is at or after that offset.
	compactedEnd int64
	saved        progress // what is known about the checkpoint in the journal
}

// Stable returns the log's bounds, its last stable offset and its aborted transactions. It sends no request. In an
// active partition, the last stable offset is at most covered, because the rest of the log may begin a transaction.
func (t *Index) Stable() backend.Stable {
	stable, _ := t.StableAt()
	return stable
}

// StableAt is like Stable, and also returns the snapshot of the bounds that it used.
func (t *Index) StableAt() (backend.Stable, bounds.Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bounds.Snapshot()
	stable := t.index.Stable(t.bounds.VisibleAt(s))
	if t.active {
		stable.LastStable = max(min(stable.LastStable, t.covered), stable.Start)
	}
	return stable, s
}

// Truncate truncates the partition's bounds, and resets the index under the same lock. So no reader
// combines the new bounds with the old index.
func (t *Index) Truncate(at message.Mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.startOver() // empties the index, so that CatchUp applies the whole log again
	t.bounds.Truncate(at)
}

// unapplied returns the range of offsets that CatchUp has to read, and how often the log has been truncated so far. The
// range is empty if the partition is inactive, or while the writer has a request in flight.
func (t *Index) unapplied() (from, to int64, truncations int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.active || t.sending {
		return 0, 0, 0
	}
	return t.covered, t.bounds.Visible().End, t.bounds.TruncationCount()
}

// Lags reports whether CatchUp has anything to read.
func (t *Index) Lags() bool {
	from, to, _ := t.unapplied()
	return from < to
}

// CatchUp reads the log from covered to its end, and applies it to the index. After an error, the next call continues
// where this one has stopped.
func (t *Index) CatchUp(ctx context.Context, log *stored.Scanner, f format.Format) error {
	if !t.Lags() {
		return nil
	}
	if err := t.following.Lock(ctx); err != nil {
		return err
	}
	defer t.following.Unlock()
	from, to, truncations := t.unapplied()
	if from >= to {
		return nil
	}
	defer t.watchers.Wake()
	// The scan skips the offsets below the cut. Readers get those from the base, which has only committed records. And
	// the log may have lost the markers there, so that transactions would seem to be open.
	from = max(from, t.hidden.Compacted.Load().Base().Cut)
	span, err := format.Span(ctx, f, from, to) // the positions of these offsets
	if err != nil {
		return err
	}
	start := max(span.Start, t.bounds.Stored().Start)
	err = log.ScanToTornTail(ctx, start, span.End, func(m *message.Message) bool {
		// next is the offset after the message. A message that readers skip has no offsets, and then counts is false.
		_, next, counts := f.Offsets(m)
		if b, ok := f.Transactional(m); ok { // part of a transaction, or a marker
			return t.advance(truncations, next, &b, t.Clock.LocalMs(m.Header.Timestamp))
		}
		if !counts {
			return true
		}
		return t.advance(truncations, next, nil, 0)
	})
	// A torn tail is unreadable messages at the log's end. They may become readable and hold a transaction, so the
	// index stays before them.
	if tail, torn := errors.AsType[stored.TornTail](err); torn {
		to, err = f.OffsetAt(ctx, tail.Range.First)
	}
	if err != nil {
		return err
	}
	current := t.advance(truncations, to, nil, 0)
	if !current {
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, stored.ErrTruncatedMeanwhile)
	}
	return nil
}

// advance applies b, unless it is nil, and moves covered to the offset next. storedAt is when b was appended, in ms.
// truncations is the count that unapplied returned when the caller began to read. If the log has been truncated since,
// what the caller has read may be gone, so advance changes nothing and returns false.
func (t *Index) advance(truncations int, next int64, b *record.Batch, storedAt int64) (current bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bounds.TruncationCount() != truncations {
		return false
	}
	if next <= t.covered {
		return true
	}
	t.covered = next
	// The log may have lost markers before b, or before next. settle (loss.go) ends their transactions instead.
	if b != nil {
		t.settle(b.BaseOffset)
		t.index.Apply(b, storedAt)
	}
	t.settle(next)
	return true
}

// Admit checks a batch against the rules for transactions, and returns the error with which the writer must reject it,
// or nil. If the batch is a transaction marker, the argument marker describes it. Otherwise guard, which comes from
// Index.Guard, shows that the batch belongs to an ongoing transaction.
//
// The writer has already checked the batch's sequence number, and passes in three results: whether the partition knows
// the producer (sequenced), whether the batch is a retry (duplicate), and that check's error (sequenceErr). Admit
// returns sequenceErr unchanged, unless the batch has an outdated producer epoch. It then reports that instead, with
// fenced set.
func (t *Index) Admit(b *record.Batch, marker *backend.Marker, guard backend.Guard, sequenced, duplicate bool, sequenceErr error, now int64) (fenced bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if marker != nil {
		// Resolve turns a marker into an abort if a loss has left its transaction's outcome in doubt. The writer has
		// called it before it queued the marker, so if it changes the marker again, there has been a new loss.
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
	if err := t.index.Admit(b, guard, sequenced); err != nil {
		return false, err
	}
	beginsTransaction := b.Transactional() && !t.index.IsOpen(b.ProducerID)
	if beginsTransaction && t.Aborted.Load() >= t.MaxAborted {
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

// BeginRequest is called before the writer sends a request whose first offset is base. Until ApplyRequest or
// EndRequest, CatchUp does nothing, because the writer applies its own batches without reading them back. If the
// request is transactional, BeginRequest makes sure that the journal has the partition as active.
func (t *Index) BeginRequest(ctx context.Context, base int64, transactional bool) error {
	t.mu.Lock()
	t.sending = true
	t.written = true
	if transactional {
		t.usedAt = t.Now()
	}
	savedAsActive := t.saved.active
	t.mu.Unlock()
	if !transactional || savedAsActive {
		return nil
	}
	return t.activate(ctx, base)
}

// ApplyRequest applies the batches of a request that was stored, and ends the request. The batches have their final
// offsets. If they do not begin at covered, because other messages came first, it leaves all of them to CatchUp.
func (t *Index) ApplyRequest(batches []record.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sending = false
	if !t.active || t.covered != batches[0].BaseOffset {
		return
	}
	now := t.Now().UnixMilli()
	for i := range batches {
		t.index.Apply(&batches[i], now)
	}
	t.covered = batches[len(batches)-1].LastOffset() + 1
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
	return t.index.Describe(t.who.ID, t.Now().UnixMilli(), t.Expiration.Milliseconds())
}

// Open returns the open transactions. If active is true, the log beyond the index may have more.
func (t *Index) Open() (open []backend.TransactionalProducer, active bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Open(t.who.ID), t.active
}
