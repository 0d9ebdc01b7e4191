// Package txn follows the transactions in a partition's log.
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

// The log is the truth about transactions, and the index follows it. The writer applies what
// it has stored. Whatever else appears in the log is read and applied: the tail after a
// restart, sends of unknown outcome, and messages of native clients. The last stable offset
// never passes what the index covers.
//
// Only an active partition does any of this. A partition becomes active, in the journal,
// before a transactional send, and stays so while transactions continue. A transaction
// that commits therefore writes nothing to the journal. See checkpoint.go.

// Settings are what the indexes of all partitions have in common.
type Settings struct {
	Now   func() time.Time
	Clock *clock.Clock
	// Expiration is how long an idle producer is remembered.
	Expiration time.Duration
	// No transaction can begin while Aborted, the number of aborted ones in all indexes as of
	// the last checkpoint, is at least MaxAborted.
	MaxAborted int64
	Aborted    atomic.Int64
}

// Bounds is what an Index needs of a bounds.Tracker.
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
	who *part.Identity
	*Settings
	bounds    Bounds
	hidden    *bounds.Hidden
	watchers  *watch.List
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
	usedAt  time.Time // of the last transactional send, or of the start
	// written is true once the writer has found the index at the end of the log.
	written bool
	// losses are the accepted ones that the index has not passed.
	losses []txnindex.Loss
	// compacted is the compaction state by which the index was last shrunk. It has forgotten no
	// aborted transaction whose marker is at or after compactedEnd.
	compacted    *cleaner.State
	compactedEnd int64
	saved        progress
}

// Stable returns the decided part of the log, without a request.
func (t *Index) Stable() backend.Stable {
	stable, _ := t.StableAt()
	return stable
}

// StableAt is stable, and also returns the state of the bounds that it used.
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

// Truncate is that of the bounds. It resets the index in the same step, so nobody combines the new
// bounds with the old index.
func (t *Index) Truncate(at message.Mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.startOver()
	t.bounds.Truncate(at)
}

// unapplied returns the offsets that CatchUp has to read.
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

// CatchUp reads and applies what the index lacks. It keeps its progress after an error.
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
	// cover applies b, if it is not nil, and moves on to the offset next.
	cover := func(next int64, b *record.Batch, storedAt int64) bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		valid := t.bounds.TruncationCount() == truncations
		if valid && next > t.covered {
			if t.covered = next; b != nil {
				t.settle(b.BaseOffset)
				t.index.Apply(b, storedAt)
			}
			t.settle(next)
		}
		return valid
	}
	defer t.watchers.Wake()
	// A base has only committed records, and the log may have lost the markers below its cut.
	span, err := format.Span(ctx, f, max(from, t.hidden.Compacted.Load().Base().Cut), to)
	if err != nil {
		return err
	}
	err = log.ScanToTornTail(ctx, max(span.Start, t.bounds.Stored().Start), span.End, func(m *message.Message) bool {
		_, next, counts := f.Offsets(m)
		if b, ok := f.Transactional(m); ok {
			return cover(next, &b, t.Clock.LocalMs(m.Header.Timestamp))
		}
		return !counts || cover(next, nil, 0)
	})
	// A torn tail may become readable and hold a transaction, so the index stays before it.
	if tail, torn := errors.AsType[stored.TornTail](err); torn {
		to, err = f.OffsetAt(ctx, tail.Range.First)
	}
	if err == nil && !cover(to, nil, 0) {
		err = fmt.Errorf("%w: %w", backend.ErrUnavailable, stored.ErrTruncatedMeanwhile)
	}
	return err
}

// Admit applies the rules for transactions to a batch. sequenceErr and duplicate are the verdict
// on its sequence, and sequenced is true if the partition knows its producer.
func (t *Index) Admit(b *record.Batch, marker *backend.Marker, guard backend.Guard, sequenced, duplicate bool, sequenceErr error, now int64) (fenced bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if marker != nil {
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
	err = t.index.Admit(b, guard, sequenced)
	if limit := t.MaxAborted; err == nil && b.Transactional() && !t.index.IsOpen(b.ProducerID) && t.Aborted.Load() >= limit {
		err = fmt.Errorf("%w: the logs hold the maximum of %d aborted transactions; delete or compact older records", backend.ErrStorage, limit)
	}
	return false, err
}

// InTransaction reports whether a producer has an open transaction.
func (t *Index) InTransaction(producerID int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.IsOpen(producerID)
}

// BeginRequest leaves it to the writer to apply the end of the log, until EndRequest. If the
// request is transactional, it makes sure that the journal has the partition as active.
func (t *Index) BeginRequest(ctx context.Context, base int64, transactional bool) error {
	t.mu.Lock()
	if t.sending, t.written = true, true; transactional {
		t.usedAt = t.Now()
	}
	announced := t.saved.active
	t.mu.Unlock()
	if !transactional || announced {
		return nil
	}
	return t.activate(ctx, base)
}

// ApplyRequest applies a request whose batches are stored and have their offsets, and ends it.
// If other messages precede them, CatchUp applies both.
func (t *Index) ApplyRequest(batches []record.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sending = false; !t.active || t.covered != batches[0].BaseOffset {
		return
	}
	now := t.Now().UnixMilli()
	for i := range batches {
		t.index.Apply(&batches[i], now)
	}
	t.covered = batches[len(batches)-1].LastOffset() + 1
}

// EndRequest ends a request that was not applied. Readers may be waiting for what it has left
// in the log.
func (t *Index) EndRequest() {
	t.mu.Lock()
	wake := t.sending && t.active
	t.sending = false
	t.mu.Unlock()
	if wake {
		t.watchers.Wake()
	}
}

// Guard is that of txnindex.Index.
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

// Open returns the open transactions. Unless active is true, the rest of the log adds none.
func (t *Index) Open() (open []backend.TransactionalProducer, active bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Open(t.who.ID), t.active
}
