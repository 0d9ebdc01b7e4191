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

// An accepted loss may include markers. The journal keeps what the index knew of them, for as long as
// the log has earlier records, and the index applies that in their place whenever it reads the log.

// storedLosses returns the accepted losses in the order of their offsets.
func (t *Index) storedLosses() (losses []txnindex.Loss) {
	if b, ok := t.who.Meta.Get(metastore.LostMarkersKey(t.who.ID)); ok {
		if err := json.Unmarshal(b, &losses); err != nil {
			t.who.Log.Error("ignoring the stored outcomes of transactions whose markers are lost", zap.Error(err))
		}
	}
	return losses
}

// loadLosses makes the index apply the stored losses that it has not passed; mu is held.
func (t *Index) loadLosses() {
	t.losses = slices.DeleteFunc(t.storedLosses(), func(l txnindex.Loss) bool { return l.At < t.covered })
}

// LossChanges returns the changes that accept a loss. If the log is truncated, Truncate has to follow
// their commit, and otherwise PassLoss.
func (t *Index) LossChanges(lost backend.Loss) []journal.Change {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.saved.exists {
		return nil
	}
	covered, start := t.covered, t.bounds.Snapshot().Head.Offset
	if lost.From < t.compactedEnd {
		covered = 0 // the index has forgotten some aborted transactions
	}
	losses := slices.DeleteFunc(t.storedLosses(), func(l txnindex.Loss) bool { return l.At < start || !lost.Unreadable && l.At > lost.From })
	// The markers of a former gateway may have gone beyond the end that the journal knows.
	complete := t.covered >= lost.To && (t.written || lost.Unreadable)
	losses = append(losses, t.index.Loss(lost.From, covered, complete))
	slices.SortStableFunc(losses, func(a, b txnindex.Loss) int { return cmp.Compare(a.At, b.At) })
	value, _ := json.Marshal(losses) // all fields encode
	changes := []journal.Change{{Key: metastore.LostMarkersKey(t.who.ID), Value: value}}
	if !lost.Unreadable {
		changes, t.saved.truncating = append(changes, t.invalidation()), true
	}
	return changes
}

// PassLoss lets the index continue behind the lost offsets of a log that is not truncated.
func (t *Index) PassLoss() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loadLosses()
}

// settle applies the losses up to an offset; mu is held.
func (t *Index) settle(offset int64) {
	for ; len(t.losses) > 0 && t.losses[0].At <= offset; t.losses = t.losses[1:] {
		for id, outcome := range t.index.Settle(t.losses[0]) {
			t.who.Log.Warn("a transaction is open where a partition has lost records; if its outcome is unknown, it is aborted and its producer is fenced, unless the coordinator can prove a commit",
				zap.Int64("producer_id", id), zap.String("producer_id_string", strconv.FormatInt(id, 10)),
				zap.Int64("offset", t.losses[0].At), zap.String("outcome", string(outcome)))
		}
	}
}

// Resolve is that of txnindex.Index.
func (t *Index) Resolve(m backend.Marker) backend.Marker {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Resolve(m)
}
