package txn

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
)

// This file reads into the index what this gateway's writer has not applied itself: the log after the checkpoint, sends
// of unknown outcome, and the messages of clients that use Iggy directly.
//
// The log can be truncated during the read, and what has been read may then be gone. So CatchUp notes the number of
// truncations when it begins, and applies nothing once that has changed.

// unappliedRange is the offsets that CatchUp has to read, and how often the log had been truncated at that time.
type unappliedRange struct {
	from, to        int64
	truncationCount int
}

// unapplied returns an empty range if the partition is inactive, or while the writer has a request in flight, which the
// writer will apply itself. Otherwise the range begins at appliedEnd, the offset before which the index has applied the log.
func (t *Index) unapplied() unappliedRange {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.active || t.sending {
		return unappliedRange{}
	}
	return unappliedRange{from: t.appliedEnd, to: t.bounds.Visible().End, truncationCount: t.bounds.TruncationCount()}
}

// LagsBehindLog reports whether CatchUp has anything to read.
func (t *Index) LagsBehindLog() bool {
	unapplied := t.unapplied()
	return unapplied.from < unapplied.to
}

// CatchUp reads the log from appliedEnd to its end, and applies it to the index. After an error, the next call continues
// where this one has stopped.
func (t *Index) CatchUp(ctx context.Context, log *stored.Scanner, logFormat format.Format) error {
	if !t.LagsBehindLog() {
		return nil
	}
	if err := t.catchUpLock.Lock(ctx); err != nil {
		return err
	}
	defer t.catchUpLock.Unlock()
	unapplied := t.unapplied()
	if unapplied.from >= unapplied.to { // another call has caught up meanwhile
		return nil
	}
	defer t.watchers.Wake()
	readEnd, err := t.readAndApply(ctx, log, logFormat, unapplied)
	if err != nil {
		return err
	}
	if truncated := t.advance(unapplied.truncationCount, readEnd, nil); truncated {
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, stored.ErrTruncatedMeanwhile)
	}
	return nil
}

// readAndApply applies the messages in a range, and returns the offset up to which the log was readable.
func (t *Index) readAndApply(
	ctx context.Context, log *stored.Scanner, logFormat format.Format, offsets unappliedRange,
) (int64, error) {
	// In a compacted partition, readers get the oldest offsets from a copy that has only committed records, so the index
	// does not need them. Reading them from the log could do harm: if a marker is gone, its transaction would seem open.
	compactedEnd := t.hidden.Base().Cut
	from := max(offsets.from, compactedEnd)
	positions, err := format.Span(ctx, logFormat, from, offsets.to) // Iggy's numbers for the messages with these offsets
	if err != nil {
		return 0, err
	}
	start := max(positions.Start, t.bounds.Positions().Start)
	err = log.ScanToTornTail(ctx, start, positions.End, func(m *message.Message) (more bool) {
		_, endOffset, visible := logFormat.Offsets(m)
		if !visible {
			return true // readers skip this message, so it has no offsets
		}
		var found *transactionalBatch
		if batch, ok := logFormat.Transactional(m); ok {
			found = &transactionalBatch{batch: batch, storedAtMs: t.Clock.LocalMs(m.Header.Timestamp)}
		}
		truncated := t.advance(offsets.truncationCount, endOffset, found)
		return !truncated
	})
	// A torn tail is unreadable messages at the log's end. They may become readable and hold a transaction, so the
	// index stays before them.
	if tail, torn := errors.AsType[stored.TornTail](err); torn {
		return logFormat.OffsetAt(ctx, tail.Range.First)
	}
	return offsets.to, err
}

// transactionalBatch is a marker, or records of a transaction.
type transactionalBatch struct {
	batch      record.Batch
	storedAtMs int64
}

// advance moves appliedEnd forwards to end. found is the transactional batch that ends there, or nil. If the log has had
// more than truncationCount truncations, advance changes nothing and reports that.
func (t *Index) advance(truncationCount int, end int64, found *transactionalBatch) (truncated bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bounds.TruncationCount() != truncationCount {
		return true
	}
	if end <= t.appliedEnd {
		return false
	}
	t.appliedEnd = end
	// An accepted loss may have included commit or abort markers. The journal has the outcomes of those transactions, and
	// applyLostOutcomes applies them up to an offset. To keep the log's order, a loss before the batch is applied first.
	if found != nil {
		t.applyLostOutcomes(found.batch.BaseOffset)
		t.index.Apply(&found.batch, found.storedAtMs)
	}
	t.applyLostOutcomes(end)
	return false
}
