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

// A partition's transaction index is stored in the journal at an interval. After a start, an
// active partition applies the log from that checkpoint on. If the log has lost records, or
// the checkpoint is corrupt, it applies the whole log.

const (
	// MaxAborted is the number of aborted transactions in all logs at which no further
	// transaction can begin. The index and the journal hold them in memory.
	MaxAborted = 1_000_000
	// QuietTime is how long a partition stays active after its last transactional send.
	QuietTime = time.Minute
	// trimAge is the age at which a checkpoint refreshes the log start offset, to shrink the index.
	trimAge = time.Minute
)

// progress is what the journal has of a partition's transactions.
type progress struct {
	exists  bool // there is a checkpoint, or there may be
	active  bool // the checkpoint is certainly that of an active partition
	covered int64
	// stale is true if the checkpoint has to be written although it covers the same offsets.
	stale bool
	// unknown is true if the stored aborted transactions may differ from those of the index by
	// more than Index.TakeChanges.
	unknown bool
	// invalid is true if the index has started over, and the checkpoint may not say so yet.
	invalid bool
	// truncating is true if a loss may have been accepted in the journal, but not in the index.
	truncating bool
}

// Load restores the index from its checkpoint.
func Load(who *part.Identity, b Bounds, hidden *bounds.Hidden, watchers *watch.List, settings *Settings) *Index {
	t := &Index{who: who, Settings: settings, bounds: b, hidden: hidden, watchers: watchers, following: part.NewMutex()}
	c, aborted, exists, err := t.who.Meta.Transactions(t.who.ID)
	if !exists {
		return t
	}
	if err == nil {
		t.index, err = txnindex.Restore(c.Producers, aborted)
	}
	t.usedAt, t.saved.exists, t.compactedEnd = t.Now(), true, t.hidden.Compacted.Load().End()
	// The index has forgotten the aborted records that a corrupt compaction state used to hide.
	if _, compacted := t.who.Meta.Get(t.who.Key(metastore.KeyCompacted)); err != nil || compacted && t.hidden.Compacted.Load().Bytes() == nil {
		t.who.Log.Error("ignoring the stored transactions of a partition; its whole log is read to find them", zap.Error(err))
		t.startOver()
		return t
	}
	t.active, t.covered = c.Active, c.Covered
	t.saved = progress{exists: true, active: c.Active, covered: c.Covered, unknown: true}
	t.loadLosses()
	b.RequireOffset(c.Covered) // a log that ends before it has lost records
	return t
}

// startOver makes the index apply the whole log, if that has ever had transactions.
func (t *Index) startOver() {
	if t.saved.exists {
		t.index, t.active, t.covered, t.compacted, t.compactedEnd, t.written = txnindex.Index{}, true, 0, nil, 0, false
		t.saved = progress{exists: true, stale: true, unknown: true, invalid: true}
		t.loadLosses()
	}
}

// invalidation returns the change that makes a later gateway apply the whole log.
func (t *Index) invalidation() journal.Change {
	return metastore.SetTransactions(t.who.ID, metastore.TransactionCheckpoint{Active: true})
}

// BetweenCheckpoints calls do while no checkpoint is being stored. One from before a truncation must
// not be stored after it.
func (t *Index) BetweenCheckpoints(do func() error) error {
	t.saving.Lock()
	defer t.saving.Unlock()
	return do()
}

// activate stores that the log may have transactional messages from an offset on.
func (t *Index) activate(ctx context.Context, from int64) error {
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	if !t.active {
		t.active, t.covered = true, min(from, t.bounds.Visible().End)
	}
	t.saved.exists, t.saved.stale = true, true
	t.mu.Unlock()
	return t.saveLocked(ctx)
}

// Save stores the index, if it has changed. After an error, the next call tries again.
func (t *Index) Save(ctx context.Context) {
	t.saving.Lock()
	defer t.saving.Unlock()
	_ = t.saveLocked(ctx)
}

// SaveAborted stores the index, unless its checkpoint has every aborted transaction already.
func (t *Index) SaveAborted(ctx context.Context) error {
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	aborted := t.index.Stable(backend.Bounds{}).Aborted
	saved := len(aborted) == 0 || aborted[len(aborted)-1].MarkerOffset < t.saved.covered
	t.mu.Unlock()
	if saved {
		return nil
	}
	return t.saveLocked(ctx)
}

// SaveUpTo makes sure that no later gateway needs the log before an offset for its index.
func (t *Index) SaveUpTo(ctx context.Context, offset int64) error {
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	exists, lags := t.saved.exists, t.active && t.covered < offset
	t.mu.Unlock()
	switch {
	case !exists:
		return nil
	case lags:
		return fmt.Errorf("%w: the transactions of the log are not known yet", backend.ErrUnavailable)
	}
	return t.saveLocked(ctx)
}

// Restart makes this gateway and later ones apply the whole log again.
func (t *Index) Restart(ctx context.Context) error {
	if err := t.following.Lock(ctx); err != nil {
		return err
	}
	defer t.following.Unlock()
	_ = t.BetweenCheckpoints(func() error {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.startOver()
		return nil
	})
	return t.SaveUpTo(ctx, 0)
}

func (t *Index) saveLocked(ctx context.Context) error {
	if t.who.Deleted() {
		return backend.ErrUnknownTopic
	}
	t.mu.Lock()
	if loss := t.bounds.Snapshot().Loss; loss != nil && t.saved.truncating { // the journal may have the start of a truncation
		t.mu.Unlock()
		return loss
	}
	t.shrinkIndex()
	before, aborted := t.saved, t.index.Stable(backend.Bounds{}).Aborted
	added, removed := t.index.TakeChanges()
	if !before.stale && !before.unknown && before.covered == t.covered && len(added)+len(removed) == 0 {
		t.mu.Unlock()
		return nil
	}
	c := metastore.TransactionCheckpoint{Active: t.active, Covered: t.covered, Producers: t.index.AppendProducers(nil)}
	t.saved.stale = false
	t.mu.Unlock()

	if before.unknown {
		added, removed = t.who.Meta.DiffAborted(t.who.ID, aborted)
	}
	// The changes may take several commits. A checkpoint follows the aborted transactions that
	// it covers, and a checkpoint that is invalid is replaced before they change.
	changes := append(metastore.ChangeAborted(t.who.ID, added, removed), metastore.SetTransactions(t.who.ID, c))
	if before.invalid {
		changes = slices.Insert(changes, 0, t.invalidation())
	}
	ctx, cancel := t.who.Meta.WithTimeout(ctx)
	defer cancel()
	err := t.who.Meta.CommitAll(ctx, slices.Concat(t.who.Meta.RequireTransactions(), changes))

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.saved.unknown = err != nil; err == nil {
		t.saved.active, t.saved.covered, t.saved.invalid = c.Active, c.Covered, false
	}
	return err
}

// shrinkIndex forgets the aborted transactions that clients no longer see; mu is held.
func (t *Index) shrinkIndex() {
	t.index.Trim(max(t.bounds.Visible().Start, t.hidden.Compacted.Load().Base().Cut))
	if state := t.hidden.Compacted.Load(); state != t.compacted {
		t.compacted, t.compactedEnd = state, max(t.compactedEnd, state.End())
		hidden := state.Cursor(0)
		t.index.Hide(hidden.Hides)
	}
}

// NeedsRefresh reports whether a checkpoint should read the log and its start first.
func (t *Index) NeedsRefresh() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.active || len(t.index.Stable(backend.Bounds{}).Aborted) > 0 && time.Since(t.bounds.StartConfirmedAt(t.bounds.Snapshot())) > trimAge
}

// DeactivateIfQuiet ends the activity of a partition that has had no transaction for a while.
func (t *Index) DeactivateIfQuiet() {
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bounds.Snapshot()
	settled := !t.sending && !s.Frozen && s.Tail.Position >= s.End && t.covered >= s.Tail.Offset && len(t.index.Open(t.who.ID)) == 0
	if t.active && settled && t.Now().Sub(t.usedAt) > QuietTime {
		t.active, t.saved.active, t.saved.stale = false, false, true
	}
}

// Expire removes idle producers, and reports whether the partition has a checkpoint.
func (t *Index) Expire() (checkpointed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.saved.stale = t.index.Expire(t.Now().UnixMilli(), t.Expiration.Milliseconds()) || t.saved.stale
	return t.saved.exists
}
