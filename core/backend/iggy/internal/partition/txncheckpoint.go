package partition

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// A partition's transaction index is stored in the journal at an interval. After a start, an
// active partition applies the log from that checkpoint on. If the log has lost records, or
// the checkpoint is corrupt, it applies the whole log.
//
// logBounds.truncating orders the checkpoints of a partition with each other and with
// truncations.

const (
	// MaxAborted is the number of aborted transactions in all logs at which no further
	// transaction can begin. The index and the journal hold them in memory.
	MaxAborted = 1_000_000
	// quietTime is how long a partition stays active after its last transactional send.
	quietTime = time.Minute
	// trimAge is the age at which a checkpoint refreshes the log start offset, to shrink the index.
	trimAge = time.Minute
	// checkpointWorkers is the number of partitions whose checkpoints can share a journal write.
	checkpointWorkers = 64
)

func (e *shared) maxAborted() int64 { return cmp.Or(e.cfg.MaxAborted, MaxAborted) }

// txnProgress is what the journal has of a partition's transactions.
type txnProgress struct {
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
}

// loadTransactions restores the index from its checkpoint.
func loadTransactions(who *identity, bounds *logBounds, hidden *hiddenOffsets, watchers *watch.List) *txnIndex {
	t := &txnIndex{identity: who, bounds: bounds, hidden: hidden, watchers: watchers, following: newMutex()}
	c, aborted, exists, err := t.env.Meta.Transactions(t.id)
	if !exists {
		return t
	}
	if err == nil {
		t.index, err = txnindex.Restore(c.Producers, aborted)
	}
	t.usedAt, t.saved.exists = t.env.Now(), true
	// The index has forgotten the aborted records that a corrupt compaction state used to hide.
	if _, compacted := t.env.Meta.Get(t.key(metastore.KeyCompacted)); err != nil || compacted && t.hidden.compacted.Load() == nil {
		t.env.Log.Error("ignoring the stored transactions of a partition; its whole log is read to find them", t.fields(zap.Error(err))...)
		t.startOver()
		return t
	}
	t.active, t.covered = c.Active, c.Covered
	t.saved = txnProgress{exists: true, active: c.Active, covered: c.Covered, unknown: true}
	bounds.checkpoint.observe(c.Covered) // a log that ends before it has lost records
	return t
}

// startOver makes the index apply the whole log, if that has ever had transactions.
func (t *txnIndex) startOver() {
	if t.saved.exists {
		t.index, t.active, t.covered, t.compacted = txnindex.Index{}, true, 0, nil
		t.saved = txnProgress{exists: true, stale: true, unknown: true, invalid: true}
	}
}

// invalidation returns the change that makes a later gateway apply the whole log.
func (t *txnIndex) invalidation() []journal.Change {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.saved.exists {
		return nil
	}
	return []journal.Change{metastore.SetTransactions(t.id, metastore.TransactionCheckpoint{Active: true})}
}

// activate stores that the log may have transactional messages from an offset on.
func (t *txnIndex) activate(ctx context.Context, from int64) error {
	t.bounds.truncating.Lock()
	defer t.bounds.truncating.Unlock()
	t.mu.Lock()
	if !t.active {
		t.active, t.covered = true, min(from, t.bounds.stored().End)
	}
	t.saved.exists, t.saved.stale = true, true
	t.mu.Unlock()
	return t.saveLocked(ctx)
}

// save stores the index, if it has changed. After an error, the next call tries again.
func (t *txnIndex) save(ctx context.Context) {
	t.bounds.truncating.Lock()
	defer t.bounds.truncating.Unlock()
	_ = t.saveLocked(ctx)
}

func (t *txnIndex) saveLocked(ctx context.Context) error {
	if t.deleted() {
		return backend.ErrUnknownTopic
	}
	t.mu.Lock()
	if loss := t.bounds.snapshot().loss; loss != nil { // the journal may have the start of a truncation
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
		added, removed = t.env.Meta.DiffAborted(t.id, aborted)
	}
	// The changes may take several commits. A checkpoint follows the aborted transactions that
	// it covers, and a checkpoint that is invalid is replaced before they change.
	changes := append(metastore.ChangeAborted(t.id, added, removed), metastore.SetTransactions(t.id, c))
	if before.invalid {
		changes = slices.Concat(t.invalidation(), changes)
	}
	ctx, cancel := t.env.Meta.WithTimeout(ctx)
	defer cancel()
	err := t.env.Meta.CommitAll(ctx, slices.Concat(t.env.Meta.RequireTransactions(), changes))

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.saved.unknown = err != nil; err == nil {
		t.saved.active, t.saved.covered, t.saved.invalid = c.Active, c.Covered, false
	}
	return err
}

// shrinkIndex forgets the aborted transactions that clients no longer see; mu is held.
func (t *txnIndex) shrinkIndex() {
	t.index.Trim(t.bounds.visible().Start)
	if state := t.hidden.compacted.Load(); state != t.compacted {
		t.compacted = state
		hidden := state.Cursor(0)
		t.index.Hide(hidden.Hides)
	}
}

// needsRefresh reports whether a checkpoint should read the log and its start first.
func (t *txnIndex) needsRefresh() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.active || len(t.index.Stable(backend.Bounds{}).Aborted) > 0 && time.Since(t.bounds.snapshot().startAt) > trimAge
}

// deactivateIfQuiet ends the activity of a partition that has had no transaction for a while.
func (t *txnIndex) deactivateIfQuiet() {
	t.bounds.truncating.Lock()
	defer t.bounds.truncating.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bounds.snapshot()
	settled := !t.sending && !s.frozen && t.covered >= s.end && len(t.index.Open(t.id)) == 0
	if t.active && settled && t.env.Now().Sub(t.usedAt) > quietTime {
		t.active, t.saved.active, t.saved.stale = false, false, true
	}
}

// checkpointTransactions shrinks and stores the transaction indexes.
func (l *Logs) checkpointTransactions(ctx context.Context) {
	l.eachTransactional(l.all(), func(p *Partition) {
		l.refreshTransactions(ctx, p)
		p.txns.save(ctx)
	})
	n, limit := l.Aborted(), l.env.maxAborted()
	if before := l.env.aborted.Swap(n); before < limit && n >= limit {
		l.env.Log.Error("new transactions are rejected, because the logs hold too many aborted ones; shorten the retention of their topics, or delete records",
			zap.Int64("aborted", n), zap.Int64("limit", limit))
	}
}

// Aborted returns the number of aborted transactions in all indexes.
func (l *Logs) Aborted() (n int64) {
	for p := range l.all() {
		n += int64(len(p.txns.stable().Aborted))
	}
	return n
}

// eachTransactional expires idle producers in every index, and calls do, concurrently, for the
// partitions that have a checkpoint.
func (l *Logs) eachTransactional(partitions iter.Seq[*Partition], do func(*Partition)) {
	var workers errgroup.Group
	workers.SetLimit(checkpointWorkers)
	now, expiration := l.env.Now().UnixMilli(), l.env.cfg.ProducerExpiration.Milliseconds()
	for p := range partitions {
		t := p.txns
		t.mu.Lock()
		t.saved.stale = t.index.Expire(now, expiration) || t.saved.stale
		exists := t.saved.exists
		t.mu.Unlock()
		if exists {
			workers.Go(func() error {
				do(p)
				return nil
			})
		}
	}
	_ = workers.Wait() // always nil
}

// refreshTransactions follows the log and its start. After an error, the next checkpoint tries again.
func (l *Logs) refreshTransactions(ctx context.Context, p *Partition) {
	if !p.txns.needsRefresh() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, l.env.cfg.RequestTimeout)
	defer cancel()
	if _, err := l.Get(ctx, p.id); err != nil {
		return
	}
	if _, err := p.Bounds(ctx); err == nil && p.txns.catchUp(ctx, p.scanner) == nil {
		p.txns.deactivateIfQuiet()
	}
}
