package txn

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// This file stores the index in the journal, and loads it again, so that a new gateway need not read the whole log.
// Package partition calls Load when it opens a partition, and Save at an interval.
//
// Say that the checkpoint covers the offsets below 100, and the log ends at 130. If the checkpoint marks the partition
// as active, the new gateway reads and applies offsets 100 to 129. Otherwise those offsets have no transactions, and
// nothing is read. If the log has lost records, or the checkpoint is corrupt, the index starts over: it is emptied, and
// the whole log is applied again.

const (
	// MaxAborted is the number of aborted transactions in all logs at which no further
	// transaction can begin. The index and the journal hold them in memory.
	MaxAborted = 1_000_000
	// QuietTime is how long a partition stays active after its last transactional send.
	QuietTime = time.Minute
	// maxLogStartAge is how old the known log start offset may be before NeedsRefresh asks for a new one. The index can
	// forget the aborted transactions before that offset.
	maxLogStartAge = time.Minute
)

// savedState is what an Index knows about its checkpoint in the journal.
type savedState struct {
	exists     bool  // there is a checkpoint, or a commit of unknown outcome may have stored one
	active     bool  // the journal certainly has the partition as active
	appliedEnd int64 // the offset before which the checkpoint has applied the log
	// dirty is true if the checkpoint has to be written although it covers the same offsets.
	dirty bool
	// abortedMayDiffer is true if the journal's aborted transactions may differ from the index's, as after a failed
	// commit or after Load. The next save then compares all of them, instead of storing only the index's changes.
	abortedMayDiffer bool
	// predatesStartOver is true if the index has started over, but the journal may still have a checkpoint from before
	// that.
	predatesStartOver bool
	// truncating is true while a truncation is being accepted, from LossChanges (loss.go) until TruncateLogAndIndex
	// resets the index. In between, the journal may already have the truncation, while the index still describes the
	// longer log.
	truncating bool
}

// Load restores the index from its checkpoint.
func Load(partition *part.Identity, b Bounds, hidden *bounds.Hidden, watchers *watch.List, settings *Settings) *Index {
	t := &Index{partition: partition, Settings: settings, bounds: b, hidden: hidden, watchers: watchers, catchUpLock: part.NewMutex()}
	c, aborted, exists, err := t.partition.Journal.Transactions(t.partition.ID)
	if !exists {
		return t
	}
	if err == nil {
		t.index, err = txnindex.Restore(c.Producers, aborted)
	}
	t.lastTransactionAt = t.Now() // QuietTime counts from here
	t.saved.exists = true
	t.abortsForgottenBefore = t.hidden.Compaction.Load().End() // compaction hides nothing from this offset on
	// The index forgets the aborted transactions that compaction hides. If the compaction state is corrupt, their
	// records are visible again, so the index has to be rebuilt. A corrupt state is one that is in the journal, but was
	// not loaded, so that Bytes returns nil.
	_, compacted := t.partition.Journal.Get(t.partition.Key(metastore.KeyCompacted))
	compactionCorrupt := compacted && t.hidden.Compaction.Load().Bytes() == nil
	if err != nil || compactionCorrupt {
		t.partition.Log.Error("ignoring the stored transactions of a partition; its whole log is read to find them", zap.Error(err))
		t.startOver()
		return t
	}
	t.active, t.appliedEnd = c.Active, c.AppliedEnd
	t.saved = savedState{exists: true, active: c.Active, appliedEnd: c.AppliedEnd, abortedMayDiffer: true}
	t.loadLosses()
	b.RequireOffset(c.AppliedEnd) // a log that ends before it has lost records
	return t
}

// startOver empties the index, so that CatchUp applies the whole log again. It does nothing if the partition has never
// had a transaction, and so has no checkpoint.
func (t *Index) startOver() {
	if !t.saved.exists {
		return
	}
	t.index = txnindex.Index{}
	t.active = true
	t.appliedEnd = 0
	t.writerHasSent = false // LossChanges must not assume that the index has seen the whole log
	t.lastCompaction, t.abortsForgottenBefore = nil, 0
	t.saved = savedState{exists: true, dirty: true, abortedMayDiffer: true, predatesStartOver: true}
	t.loadLosses()
}

// emptyCheckpointChange returns a journal change that replaces the checkpoint with an active one that covers nothing. A
// gateway that loads it applies the whole log.
func (t *Index) emptyCheckpointChange() journal.Change {
	return metastore.SetTransactions(t.partition.ID, metastore.TransactionCheckpoint{Active: true})
}

// BetweenCheckpoints calls do while no checkpoint is being stored. A truncation runs in it, because a
// checkpoint that was taken before the truncation must not be stored after it.
func (t *Index) BetweenCheckpoints(do func() error) error {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	return do()
}

// activate marks the partition as active in the journal, before a transactional send that begins at the offset from. An
// inactive partition has had no transactions since its checkpoint, so the index can skip ahead to that offset, or to
// the log's end if that is lower.
func (t *Index) activate(ctx context.Context, from int64) error {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	t.mu.Lock()
	if !t.active {
		t.active = true
		t.appliedEnd = min(from, t.bounds.Visible().End)
	}
	t.saved.exists, t.saved.dirty = true, true
	t.mu.Unlock()
	return t.saveLocked(ctx)
}

// Save stores the index, if it has changed. After an error, the next call tries again.
func (t *Index) Save(ctx context.Context) {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	_ = t.saveLocked(ctx)
}

// SaveAborted stores the index, unless its checkpoint has every aborted transaction already. It is called after an
// abort marker is written, so that the abort stays known even if Iggy loses the marker.
func (t *Index) SaveAborted(ctx context.Context) error {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	t.mu.Lock()
	aborted := t.allAborted()
	saved := len(aborted) == 0 || aborted[len(aborted)-1].MarkerOffset < t.saved.appliedEnd
	t.mu.Unlock()
	if saved {
		return nil
	}
	return t.saveLocked(ctx)
}

// allAborted returns the index's aborted transactions, in the order of their markers. Those do not depend on the log's
// bounds, so it passes none. The caller holds mu.
func (t *Index) allAborted() []backend.AbortedTransaction {
	return t.index.Stable(backend.Bounds{}).Aborted
}

// SaveUpTo stores the index, so that no later gateway needs the log before offset to rebuild it. A rewrite calls it
// before it deletes that part of the log. It fails if the partition is active, and the index has not come that far yet.
func (t *Index) SaveUpTo(ctx context.Context, offset int64) error {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	t.mu.Lock()
	exists := t.saved.exists
	lags := t.active && t.appliedEnd < offset
	t.mu.Unlock()
	switch {
	case !exists:
		return nil
	case lags:
		return fmt.Errorf("%w: the transactions of the log are not known yet", backend.ErrUnavailable)
	}
	return t.saveLocked(ctx)
}

// StartOverAndSave makes this gateway and later ones apply the whole log again.
func (t *Index) StartOverAndSave(ctx context.Context) error {
	if err := t.catchUpLock.Lock(ctx); err != nil { // waits for a CatchUp in progress
		return err
	}
	defer t.catchUpLock.Unlock()
	_ = t.BetweenCheckpoints(func() error {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.startOver()
		return nil
	})
	return t.SaveUpTo(ctx, 0) // stores the empty index
}

// saveLocked stores a checkpoint, if the index has changed. The caller holds saveLock, but not mu.
func (t *Index) saveLocked(ctx context.Context) error {
	if t.partition.Deleted() {
		return backend.ErrUnknownTopic
	}
	next, due, err := t.takeCheckpoint()
	if err != nil || !due {
		return err
	}
	err = t.commit(ctx, next)

	t.mu.Lock()
	defer t.mu.Unlock()
	// takeCheckpoint has cleared the index's list of changed aborted transactions. So after a failed commit, the next
	// save has to find those changes again, by comparing the index with the journal.
	t.saved.abortedMayDiffer = err != nil
	if err != nil {
		return err
	}
	t.saved.active, t.saved.appliedEnd = next.Active, next.AppliedEnd
	t.saved.predatesStartOver = false
	return nil
}

// checkpoint is a copy of the index that is about to be stored.
type checkpoint struct {
	metastore.TransactionCheckpoint
	savedBefore savedState // Index.saved when the copy was made
	aborted     []backend.AbortedTransaction
	// added and removed are the changes of aborted since the previous checkpoint.
	added   []backend.AbortedTransaction
	removed []int64 // the first offsets of those transactions
}

// takeCheckpoint copies the index. due is false if the journal is up to date.
func (t *Index) takeCheckpoint() (c checkpoint, due bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// The commit that accepts a truncation replaces the checkpoint with one that covers nothing. If that commit fails,
	// truncating stays set, and the partition stays refused. The journal may have stored
	// the commit even so, and this index, which still describes the longer log, must not overwrite it.
	if refusal := t.bounds.Snapshot().Refusal; refusal != nil && t.saved.truncating {
		return c, false, refusal
	}
	t.shrinkIndex()
	c.savedBefore = t.saved
	c.aborted = t.allAborted()
	c.added, c.removed = t.index.TakeChanges()
	changed := t.saved.appliedEnd != t.appliedEnd || len(c.added)+len(c.removed) > 0
	if !changed && !t.saved.dirty && !t.saved.abortedMayDiffer {
		return c, false, nil
	}
	c.Active, c.AppliedEnd = t.active, t.appliedEnd
	c.Producers = t.index.AppendProducers(nil)
	t.saved.dirty = false
	return c, true, nil
}

// commit writes a checkpoint to the journal.
//
// That may take several commits, and the gateway can crash between any two. So the order matters. If the index has
// started over, the old checkpoint is replaced by an empty one first. Then the aborted transactions, which have their
// own journal entries, are changed. The checkpoint that relies on them comes last.
func (t *Index) commit(ctx context.Context, c checkpoint) error {
	if c.savedBefore.abortedMayDiffer {
		c.added, c.removed = t.partition.Journal.DiffAborted(t.partition.ID, c.aborted)
	}
	changes := metastore.ChangeAborted(t.partition.ID, c.added, c.removed)
	changes = append(changes, metastore.SetTransactions(t.partition.ID, c.TransactionCheckpoint))
	if c.savedBefore.predatesStartOver {
		changes = slices.Insert(changes, 0, t.emptyCheckpointChange())
	}
	ctx, cancel := t.partition.Journal.WithTimeout(ctx)
	defer cancel()
	// RequireTransactions keeps older gateways, which would serve aborted records, from using this journal.
	return t.partition.Journal.CommitAll(ctx, slices.Concat(t.partition.Journal.RequireTransactions(), changes))
}

// shrinkIndex forgets the aborted transactions whose records clients can no longer get, because retention or compaction
// has removed them. The caller holds mu.
func (t *Index) shrinkIndex() {
	t.index.Trim(max(t.bounds.Visible().Start, t.hidden.Base().Cut))
	if state := t.hidden.Compaction.Load(); state != t.lastCompaction {
		t.lastCompaction = state
		t.abortsForgottenBefore = max(t.abortsForgottenBefore, state.End())
		hidden := state.Cursor(0)  // looks up offsets, from 0 upwards
		t.index.Hide(hidden.Hides) // forgets the aborted transactions whose markers compaction hides
	}
}

// NeedsRefresh reports whether the caller should poll the log's bounds and call CatchUp before the next Save. An active
// partition may have new transactions, and any other may have aborted ones that retention has deleted.
func (t *Index) NeedsRefresh() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active {
		return true
	}
	hasAborted := len(t.allAborted()) > 0
	return hasAborted && time.Since(t.bounds.StartConfirmedAt(t.bounds.Snapshot())) > maxLogStartAge
}

// DeactivateIfQuiet marks the partition as inactive if the index has applied the whole log, no transaction is open, and
// there has been no transactional send for QuietTime. The next Save stores that.
func (t *Index) DeactivateIfQuiet() {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bounds.Snapshot()
	// The end is uncertain while a send is in flight, or while it is frozen because Iggy may have failed to save one.
	endKnown := !t.sending && !s.Frozen && s.EndOffsetKnown()
	allDecided := endKnown && t.appliedEnd >= s.Tail.Offset && len(t.index.Open(t.partition.ID)) == 0
	if t.active && allDecided && t.Now().Sub(t.lastTransactionAt) > QuietTime {
		t.active = false
		t.saved.active = false // makes BeginRequest activate the partition again, even before the next Save
		t.saved.dirty = true
	}
}

// Expire removes idle producers. It reports whether the partition has a checkpoint, because only then does the periodic
// caller have to refresh and save the index.
func (t *Index) Expire() (checkpointed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	removed := t.index.Expire(t.Now().UnixMilli(), t.ProducerExpiration.Milliseconds())
	if removed {
		t.saved.dirty = true
	}
	return t.saved.exists
}
