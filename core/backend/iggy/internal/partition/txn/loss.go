package txn

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
)

// This file keeps the outcomes of transactions whose markers are lost. Say that a transaction has records at offsets 10
// to 19 and its abort marker at 25, and that an operator accepts the loss of offsets 20 to 29. An index that is rebuilt
// from the log would find no marker, and would not know how the transaction ended.
//
// So recovery.Loss calls LossChanges when it accepts a loss. That stores the outcomes that the index knows at the time,
// and the journal keeps them for as long as the log has earlier records. When an index reaches the lost offsets, settle
// applies those outcomes in place of the markers.

// storedLosses returns the journal's accepted losses in the order of their first offsets (At).
func (t *Index) storedLosses() (losses []txnindex.Loss) {
	if b, ok := t.who.Meta.Get(metastore.LostMarkersKey(t.who.ID)); ok {
		if err := json.Unmarshal(b, &losses); err != nil {
			t.who.Log.Error("ignoring the stored outcomes of transactions whose markers are lost", zap.Error(err))
		}
	}
	return losses
}

// loadLosses sets t.losses to the stored losses that the index has not passed yet. The caller holds mu.
func (t *Index) loadLosses() {
	t.losses = slices.DeleteFunc(t.storedLosses(), func(l txnindex.Loss) bool { return l.At < t.covered })
}

// LossChanges returns the journal changes that accept the loss of the offsets from lost.From up to lost.To. After their
// commit, the caller must call PassLoss if the loss is a hole (lost.Unreadable), and Truncate otherwise.
func (t *Index) LossChanges(lost backend.Loss) []journal.Change {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.saved.exists { // there is no checkpoint, so the partition has never had a transaction
		return nil
	}
	truncated := !lost.Unreadable
	logStart := t.bounds.Snapshot().Head.Offset
	// An earlier loss is obsolete once retention has passed it, or a truncation has cut it off.
	losses := slices.DeleteFunc(t.storedLosses(), func(l txnindex.Loss) bool {
		return l.At < logStart || (truncated && l.At > lost.From)
	})
	// Up to the offset abortsKnownUpTo, the index knows every abort, so a transaction that it has seen end otherwise
	// has committed. That conclusion is unsafe below compactedEnd, where the index has forgotten the aborts whose
	// records compaction has removed. For a loss that begins there, no commit is concluded.
	abortsKnownUpTo := t.covered
	if lost.From < t.compactedEnd {
		abortsKnownUpTo = 0
	}
	// If the index has applied all lost batches, a transaction that it still has as open had no marker among them. For
	// a hole, it is enough to have passed lost.To. But a truncation may have taken more than lost.To shows, because an
	// earlier gateway may have written beyond the end that the journal knows. The index has seen those batches only if
	// this gateway has written too (t.written), because its writer first reads the log to its end.
	sawAllLost := t.covered >= lost.To && (t.written || !truncated)
	// Loss lists the transactions that are open at lost.From, with what the index knows of their outcomes.
	losses = append(losses, t.index.Loss(lost.From, abortsKnownUpTo, sawAllLost))
	slices.SortStableFunc(losses, func(a, b txnindex.Loss) int { return cmp.Compare(a.At, b.At) })
	value, _ := json.Marshal(losses) // all fields encode
	changes := []journal.Change{{Key: metastore.LostMarkersKey(t.who.ID), Value: value}}
	if truncated {
		changes = append(changes, t.invalidation()) // replaces the checkpoint with one that covers nothing
		t.saved.truncating = true                   // no checkpoint of the longer log may replace that
	}
	return changes
}

// PassLoss loads the outcomes that LossChanges has stored for a hole, so that settle applies them when the index passes
// it.
func (t *Index) PassLoss() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loadLosses()
}

// settle applies the stored outcomes of each loss that begins at or before offset. The caller holds mu.
func (t *Index) settle(offset int64) {
	for len(t.losses) > 0 && t.losses[0].At <= offset {
		outcomes := t.index.Settle(t.losses[0]) // of the transactions that are open there, by producer ID
		for id, outcome := range outcomes {
			t.who.Log.Warn("a transaction is open where a partition has lost records; if its outcome is unknown, it is aborted and its producer is fenced, unless the coordinator can prove a commit",
				// The ID is logged as a string too, because readers of JSON may round large numbers.
				zap.Int64("producer_id", id), zap.String("producer_id_string", strconv.FormatInt(id, 10)),
				zap.Int64("offset", t.losses[0].At), zap.String("outcome", string(outcome)))
		}
		t.losses = t.losses[1:]
	}
}

// Resolve returns the marker that the writer should append when the transaction coordinator asks for m. That is m
// itself, unless a loss has left the transaction's outcome in doubt. It is then an abort with the next producer epoch,
// which fences the producer.
func (t *Index) Resolve(m backend.Marker) backend.Marker {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Resolve(m)
}
