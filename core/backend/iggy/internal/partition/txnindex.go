package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/backend/watch"
	"github.com/iggykafka/gateway/core/record"
)

// The log is the truth about transactions, and the index follows it. The writer applies what
// it has stored. Whatever else appears in the log is read and applied: the tail after a
// restart, sends of unknown outcome, and messages of native clients. The last stable offset
// never passes what the index covers.
//
// Only an active partition does any of this. A partition becomes active, in the journal,
// before a transactional send, and stays so while transactions continue. A transaction
// itself therefore writes nothing to the journal. See txncheckpoint.go.

// txnIndex is the transactional state of a partition.
//
// Invariant: the index has applied exactly the log before covered.
type txnIndex struct {
	*identity
	bounds    *logBounds
	hidden    *hiddenOffsets
	watchers  *watch.List
	following mutex // held while the log is read into the index

	mu    sync.Mutex // guards the rest
	index txnindex.Index
	// active is false if the log has no transactional message at or after covered.
	active bool
	// covered is the offset before which the index has applied the log.
	covered int64
	// sending is true while the writer has a request in flight, which it will apply itself.
	sending bool
	usedAt  time.Time // of the last transactional send, or of the start
	// compacted is the compaction state by which the index was last shrunk.
	compacted *cleaner.State
	saved     txnProgress
}

// stable returns the decided part of the log, without a request.
func (t *txnIndex) stable() backend.Stable {
	stable, _ := t.stableAt()
	return stable
}

// stableAt is stable, and also returns the state of the bounds that it used.
func (t *txnIndex) stableAt() (backend.Stable, position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bounds.snapshot()
	stable := t.index.Stable(t.bounds.visibleAt(s))
	if t.active {
		stable.LastStable = max(min(stable.LastStable, t.covered), stable.Start)
	}
	return stable, s
}

// observeLoss is that of logBounds. An accepted truncation resets the index in the same step,
// so nobody combines the new bounds with the old index.
func (t *txnIndex) observeLoss(end int64, err error) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		t.startOver()
	}
	return t.bounds.observeLoss(end, err)
}

// unapplied returns the offsets that catchUp has to read.
func (t *txnIndex) unapplied() (from, to int64, truncations int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.active || t.sending {
		return 0, 0, 0
	}
	return t.covered, t.bounds.visible().End, t.bounds.truncationCount()
}

// catchUp reads and applies what the index lacks. It keeps its progress after an error.
func (t *txnIndex) catchUp(ctx context.Context, log *scanner) error {
	if from, to, _ := t.unapplied(); from >= to {
		return nil
	}
	if err := t.following.lock(ctx); err != nil {
		return err
	}
	defer t.following.unlock()
	from, to, truncations := t.unapplied()
	if from >= to {
		return nil
	}
	// cover applies b, if it is not nil, and moves on to the offset next.
	cover := func(next int64, b *record.Batch, storedAt int64) bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		valid := t.bounds.truncationCount() == truncations
		if valid && next > t.covered {
			if t.covered = next; b != nil {
				t.index.Apply(b, storedAt)
			}
		}
		return valid
	}
	defer t.watchers.Wake()
	err := log.scanToTornTail(ctx, max(from, t.bounds.stored().Start), to, func(m *message.Message) bool {
		if b, ok := message.Transactional(m); ok {
			return cover(b.BaseOffset+1, &b, int64(m.Header.Timestamp/1000))
		}
		return cover(offsetOf(m)+1, nil, 0)
	})
	// A torn tail may become readable and hold a transaction, so the index stays before it.
	if tail, torn := errors.AsType[tornTail](err); torn {
		to, err = tail.offsets.First, nil
	}
	if err == nil && !cover(to, nil, 0) {
		err = fmt.Errorf("%w: %w", backend.ErrUnavailable, errTruncatedMeanwhile)
	}
	return err
}

// admit applies the rules for transactions to a batch. sequenceErr and duplicate are the verdict
// on its sequence, and sequenced is true if the partition knows its producer.
func (t *txnIndex) admit(b *pending, sequenced, duplicate bool, sequenceErr error, now int64) (fenced bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if b.marker != nil {
		_, err = t.index.CheckMarker(*b.marker, now)
		return false, err
	}
	if err := t.index.CheckEpoch(b.batch.ProducerID, b.batch.ProducerEpoch); err != nil {
		return true, err
	}
	if duplicate || sequenceErr != nil {
		return false, sequenceErr
	}
	err = t.index.Admit(&b.batch, b.guard, sequenced)
	if limit := t.env.maxAborted(); err == nil && b.transactional() && !t.index.IsOpen(b.batch.ProducerID) && t.env.aborted.Load() >= limit {
		err = fmt.Errorf("%w: the logs hold the maximum of %d aborted transactions; delete or compact older records", backend.ErrStorage, limit)
	}
	return false, err
}

// inTransaction reports whether a producer has an open transaction.
func (t *txnIndex) inTransaction(producerID int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.IsOpen(producerID)
}

// beginRequest leaves it to the writer to apply the end of the log, until endRequest. If the
// request is transactional, it makes sure that the journal has the partition as active.
func (t *txnIndex) beginRequest(ctx context.Context, r *request) error {
	transactional := slices.ContainsFunc(r.batches, (*pending).transactional)
	t.mu.Lock()
	if t.sending = true; transactional {
		t.usedAt = t.env.Now()
	}
	announced := t.saved.active
	t.mu.Unlock()
	if !transactional || announced {
		return nil
	}
	return t.activate(ctx, r.base)
}

// applyRequest applies a request whose batches are stored and have their offsets, and ends it.
// If other messages precede them, catchUp applies both.
func (t *txnIndex) applyRequest(batches []record.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sending = false; !t.active || t.covered != batches[0].BaseOffset {
		return
	}
	now := t.env.Now().UnixMilli()
	for i := range batches {
		t.index.Apply(&batches[i], now)
	}
	t.covered = batches[len(batches)-1].LastOffset() + 1
}

// endRequest ends a request that was not applied. Readers may be waiting for what it has left
// in the log.
func (t *txnIndex) endRequest() {
	t.mu.Lock()
	wake := t.sending && t.active
	t.sending = false
	t.mu.Unlock()
	if wake {
		t.watchers.Wake()
	}
}
