package partition

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
)

// A partition's transaction index is stored in the journal at an interval. After a start, an
// active partition applies the log from that checkpoint on. If the log has lost records, or
// the checkpoint is corrupt, it applies the whole log.
//
// Partition.truncating orders the checkpoints of a partition with each other and with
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
func (p *Partition) loadTransactions() {
	c, aborted, exists, err := p.env.Meta.Transactions(p.id)
	if !exists {
		return
	}
	t := &p.txns
	if err == nil {
		t.index, err = txnindex.Restore(c.Producers, aborted)
	}
	t.usedAt, t.saved.exists = p.env.Now(), true
	// The index has forgotten the aborted records that a corrupt compaction state used to hide.
	if _, compacted := p.env.Meta.Get(p.key(metastore.KeyCompacted)); err != nil || compacted && p.compacted.Load() == nil {
		p.env.Log.Error("ignoring the stored transactions of a partition; its whole log is read to find them", p.fields(zap.Error(err))...)
		t.startOver()
		return
	}
	t.active, t.covered = c.Active, c.Covered
	t.saved = txnProgress{exists: true, active: c.Active, covered: c.Covered, unknown: true}
	p.checkpoint.observe(c.Covered) // a log that ends before it has lost records
}

// startOver makes the index apply the whole log, if that has ever had transactions.
func (t *transactions) startOver() {
	if t.saved.exists {
		t.index, t.active, t.covered, t.compacted = txnindex.Index{}, true, 0, nil
		t.saved = txnProgress{exists: true, stale: true, unknown: true, invalid: true}
	}
}

// truncateTransactions returns the change that makes a later gateway apply the whole log.
func (p *Partition) truncateTransactions() []journal.Change {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.txns.saved.exists {
		return nil
	}
	return []journal.Change{metastore.SetTransactions(p.id, metastore.TransactionCheckpoint{Active: true})}
}

// activate stores that the log may have transactional messages from an offset on.
func (p *Partition) activate(ctx context.Context, from int64) error {
	p.truncating.Lock()
	defer p.truncating.Unlock()
	p.mu.Lock()
	t := &p.txns
	if !t.active {
		t.active, t.covered = true, min(from, p.end)
	}
	t.saved.exists, t.saved.stale = true, true
	p.mu.Unlock()
	return p.saveTransactionsLocked(ctx)
}

// checkpointTransactions shrinks and stores the transaction indexes.
func (l *Logs) checkpointTransactions(ctx context.Context) {
	l.eachTransactional(func(p *Partition) {
		l.refreshTransactions(ctx, p)
		p.saveTransactions(ctx)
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
		n += int64(len(p.cachedStable().Aborted))
	}
	return n
}

// eachTransactional expires idle producers in every index, and calls do, concurrently, for the
// partitions that have a checkpoint.
func (l *Logs) eachTransactional(do func(*Partition)) {
	var workers errgroup.Group
	workers.SetLimit(checkpointWorkers)
	now, expiration := l.env.Now().UnixMilli(), l.env.cfg.ProducerExpiration.Milliseconds()
	for p := range l.all() {
		p.mu.Lock()
		t := &p.txns
		t.saved.stale = t.index.Expire(now, expiration) || t.saved.stale
		exists := t.saved.exists
		p.mu.Unlock()
		if exists {
			workers.Go(func() error {
				do(p)
				return nil
			})
		}
	}
	_ = workers.Wait() // always nil
}

// refreshTransactions follows the log and its start, and ends the activity of a quiet partition.
// After an error, the next checkpoint tries again.
func (l *Logs) refreshTransactions(ctx context.Context, p *Partition) {
	p.mu.Lock()
	t := &p.txns
	due := t.active || len(t.stable(backend.Bounds{}).Aborted) > 0 && time.Since(p.startAt) > trimAge
	p.mu.Unlock()
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, l.env.cfg.RequestTimeout)
	defer cancel()
	if _, err := l.Get(ctx, p.id); err != nil {
		return
	}
	if _, err := p.Bounds(ctx); err != nil || p.catchUp(ctx) != nil {
		return
	}
	p.truncating.Lock()
	defer p.truncating.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	settled := !t.sending && !p.frozen && t.covered >= p.end && len(t.index.Open(p.id)) == 0
	if t.active && settled && l.env.Now().Sub(t.usedAt) > quietTime {
		t.active, t.saved.active, t.saved.stale = false, false, true
	}
}

// saveTransactions stores the index, if it has changed. After an error, the next call tries again.
func (p *Partition) saveTransactions(ctx context.Context) {
	p.truncating.Lock()
	defer p.truncating.Unlock()
	_ = p.saveTransactionsLocked(ctx)
}

func (p *Partition) saveTransactionsLocked(ctx context.Context) error {
	if p.deleted() {
		return backend.ErrUnknownTopic
	}
	p.mu.Lock()
	t, loss := &p.txns, p.loss
	if loss != nil { // the journal may have the start of a truncation
		p.mu.Unlock()
		return loss
	}
	p.shrinkIndex()
	before, aborted := t.saved, t.stable(backend.Bounds{}).Aborted
	added, removed := t.index.TakeChanges()
	if !before.stale && !before.unknown && before.covered == t.covered && len(added)+len(removed) == 0 {
		p.mu.Unlock()
		return nil
	}
	c := metastore.TransactionCheckpoint{Active: t.active, Covered: t.covered, Producers: t.index.AppendProducers(nil)}
	t.saved.stale = false
	p.mu.Unlock()

	if before.unknown {
		added, removed = p.env.Meta.DiffAborted(p.id, aborted)
	}
	// The changes may take several commits. A checkpoint follows the aborted transactions that
	// it covers, and a checkpoint that is invalid is replaced before they change.
	changes := append(metastore.ChangeAborted(p.id, added, removed), metastore.SetTransactions(p.id, c))
	if before.invalid {
		changes = slices.Concat(p.truncateTransactions(), changes)
	}
	ctx, cancel := p.env.Meta.WithTimeout(ctx)
	defer cancel()
	err := p.env.Meta.CommitAll(ctx, slices.Concat(p.env.Meta.RequireTransactions(), changes))

	p.mu.Lock()
	defer p.mu.Unlock()
	if t.saved.unknown = err != nil; err == nil {
		t.saved.active, t.saved.covered, t.saved.invalid = c.Active, c.Covered, false
	}
	return err
}

// shrinkIndex forgets the aborted transactions that clients no longer see; mu is held.
func (p *Partition) shrinkIndex() {
	t := &p.txns
	t.index.Trim(p.visible().Start)
	if state := p.compacted.Load(); state != t.compacted {
		t.compacted = state
		hidden := state.Cursor(0)
		t.index.Hide(hidden.Hides)
	}
}
