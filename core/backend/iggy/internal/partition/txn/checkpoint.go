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
	exists  bool  // there is a checkpoint, or a commit of unknown outcome may have stored one
	active  bool  // the checkpoint is certainly that of an active partition
	covered int64 // by the checkpoint
	// stale is true if the checkpoint has to be written although it covers the same offsets.
	stale bool
	// unknown is true if it is not known which aborted transactions the journal has, as after a failed
	// commit. The next save then compares all of them, instead of storing only the index's changes.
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
	t.usedAt = t.Now()
	t.saved.exists = true
	t.compactedEnd = t.hidden.Compacted.Load().End()
	// The index forgets the aborted records that compaction hides. If the compaction state is corrupt,
	// they are visible again, so the index has to be rebuilt too.
	_, compacted := t.who.Meta.Get(t.who.Key(metastore.KeyCompacted))
	compactionCorrupt := compacted && t.hidden.Compacted.Load().Bytes() == nil
	if err != nil || compactionCorrupt {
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
	if !t.saved.exists {
		return
	}
	t.index = txnindex.Index{}
	t.active = true
	t.covered = 0
	t.written = false
	t.compacted, t.compactedEnd = nil, 0
	t.saved = progress{exists: true, stale: true, unknown: true, invalid: true}
	t.loadLosses()
}

// invalidation returns the change that makes a later gateway apply the whole log.
func (t *Index) invalidation() journal.Change {
	return metastore.SetTransactions(t.who.ID, metastore.TransactionCheckpoint{Active: true})
}

// BetweenCheckpoints calls do while no checkpoint is being stored. A truncation runs in it, because a
// checkpoint that was taken before the truncation must not be stored after it.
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
		t.active = true
		t.covered = min(from, t.bounds.Visible().End)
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
	exists := t.saved.exists
	lags := t.active && t.covered < offset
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

// saveLocked stores a checkpoint, if the index has changed. The caller holds saving, but not mu.
func (t *Index) saveLocked(ctx context.Context) error {
	if t.who.Deleted() {
		return backend.ErrUnknownTopic
	}
	next, due, err := t.takeCheckpoint()
	if err != nil || !due {
		return err
	}
	err = t.commit(ctx, next)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.saved.unknown = err != nil
	if err != nil {
		return err
	}
	t.saved.active, t.saved.covered = next.Active, next.Covered
	t.saved.invalid = false
	return nil
}

// checkpoint is a copy of the index that is about to be stored.
type checkpoint struct {
	metastore.TransactionCheckpoint
	before  progress
	aborted []backend.AbortedTransaction
	// added and removed are the changes of aborted since the previous checkpoint.
	added   []backend.AbortedTransaction
	removed []int64
}

// takeCheckpoint copies the index. due is false if the journal is up to date.
func (t *Index) takeCheckpoint() (c checkpoint, due bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// A truncation whose commit returned an error may be in the journal. This index is from before it,
	// and must not replace the invalidation that the truncation has stored.
	if loss := t.bounds.Snapshot().Loss; loss != nil && t.saved.truncating {
		return c, false, loss
	}
	t.shrinkIndex()
	c.before = t.saved
	c.aborted = t.index.Stable(backend.Bounds{}).Aborted
	c.added, c.removed = t.index.TakeChanges()
	changed := t.saved.covered != t.covered || len(c.added)+len(c.removed) > 0
	if !changed && !t.saved.stale && !t.saved.unknown {
		return c, false, nil
	}
	c.Active, c.Covered = t.active, t.covered
	c.Producers = t.index.AppendProducers(nil)
	t.saved.stale = false
	return c, true, nil
}

// commit writes a checkpoint to the journal.
//
// That may take several commits, and the gateway can crash between them. So an invalid checkpoint is
// replaced first, then the aborted transactions change, and the checkpoint that covers them comes last.
func (t *Index) commit(ctx context.Context, c checkpoint) error {
	if c.before.unknown {
		c.added, c.removed = t.who.Meta.DiffAborted(t.who.ID, c.aborted)
	}
	changes := metastore.ChangeAborted(t.who.ID, c.added, c.removed)
	changes = append(changes, metastore.SetTransactions(t.who.ID, c.TransactionCheckpoint))
	if c.before.invalid {
		changes = slices.Insert(changes, 0, t.invalidation())
	}
	ctx, cancel := t.who.Meta.WithTimeout(ctx)
	defer cancel()
	return t.who.Meta.CommitAll(ctx, slices.Concat(t.who.Meta.RequireTransactions(), changes))
}

// shrinkIndex forgets the aborted transactions that clients no longer see; mu is held.
func (t *Index) shrinkIndex() {
	t.index.Trim(max(t.bounds.Visible().Start, t.hidden.Compacted.Load().Base().Cut))
	if state := t.hidden.Compacted.Load(); state != t.compacted {
		t.compacted = state
		t.compactedEnd = max(t.compactedEnd, state.End())
		hidden := state.Cursor(0)
		t.index.Hide(hidden.Hides)
	}
}

// NeedsRefresh reports whether a checkpoint should read the log and its start first.
func (t *Index) NeedsRefresh() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active {
		return true
	}
	hasAborted := len(t.index.Stable(backend.Bounds{}).Aborted) > 0
	return hasAborted && time.Since(t.bounds.StartConfirmedAt(t.bounds.Snapshot())) > trimAge
}

// DeactivateIfQuiet ends the activity of a partition that has had no transaction for a while.
func (t *Index) DeactivateIfQuiet() {
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bounds.Snapshot()
	endKnown := !t.sending && !s.Frozen && s.Tail.Position >= s.End
	allDecided := endKnown && t.covered >= s.Tail.Offset && len(t.index.Open(t.who.ID)) == 0
	if t.active && allDecided && t.Now().Sub(t.usedAt) > QuietTime {
		t.active = false
		t.saved.active = false
		t.saved.stale = true
	}
}

// Expire removes idle producers, and reports whether the partition has a checkpoint.
func (t *Index) Expire() (checkpointed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	removed := t.index.Expire(t.Now().UnixMilli(), t.Expiration.Milliseconds())
	if removed {
		t.saved.stale = true
	}
	return t.saved.exists
}
