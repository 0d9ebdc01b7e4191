package partition

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// checkpoint is the progress of a log end offset into the journal. Iggy can forget that
// offset. A partition whose segments have all expired may restart at 0, and a server that
// acknowledges before it saves loses the last messages when it is killed. Either way,
// offsets would be assigned again to other records.
type checkpoint struct {
	seen     atomic.Int64 // the highest end that is certainly stored in Iggy
	previous atomic.Int64 // seen, one interval earlier
	saved    atomic.Int64 // what this process has written to the journal
}

// observe raises seen.
func (c *checkpoint) observe(end int64) { raise(&c.seen, end) }

// rewind lowers the end after an accepted truncation.
func (c *checkpoint) rewind(end int64) {
	c.seen.Store(end)
	c.previous.Store(end)
}

// raise sets v to at least n.
func raise(v *atomic.Int64, n int64) {
	for {
		if old := v.Load(); n <= old || v.CompareAndSwap(old, n) {
			return
		}
	}
}

func (p *identity) endChange(end int64) journal.Change {
	return metastore.SetNumber(p.key(metastore.KeyEnd), end)
}

// CheckpointEvery stores log end offsets at an interval, until ctx ends. It stores those of
// one interval earlier. It also stores the transaction indexes, in another goroutine because
// that may have to read logs.
func (l *Logs) CheckpointEvery(ctx context.Context, interval time.Duration) {
	var indexes sync.WaitGroup
	defer indexes.Wait()
	indexes.Go(func() {
		tasks.Every(ctx, interval, func() bool {
			l.checkpointTransactions(ctx)
			return true
		})
	})
	tasks.Every(ctx, interval, func() bool {
		l.saveEnds(ctx, l.all(), func(c *checkpoint) int64 { return c.previous.Load() })
		return true
	})
}

// Checkpoint stores the latest log end offsets and transaction indexes.
func (l *Logs) Checkpoint(ctx context.Context) { l.saveAll(ctx, l.all()) }

func (l *Logs) saveAll(ctx context.Context, partitions iter.Seq[*Partition]) {
	l.saveEnds(ctx, partitions, func(c *checkpoint) int64 { return c.seen.Load() })
	l.eachTransactional(partitions, func(p *Partition) { p.txns.save(ctx) })
}

// saveEnds stores the ends and the epoch histories that the journal lacks. After an error,
// the next call tries again.
func (l *Logs) saveEnds(ctx context.Context, partitions iter.Seq[*Partition], endOf func(*checkpoint) int64) {
	if l.env.checkpointing.Acquire(ctx, 1) != nil {
		return
	}
	defer l.env.checkpointing.Release(1)
	var changes []journal.Change
	var confirmations []func()
	for p := range partitions {
		end := endOf(&p.bounds.checkpoint)
		if end > p.bounds.checkpoint.saved.Load() {
			changes = append(changes, p.endChange(end))
			changes = append(changes, p.unsavedIncarnation()...)
			confirmations = append(confirmations, func() { p.bounds.checkpoint.saved.Store(end) })
		}
		if h := p.history.unsaved(p.bounds); h != nil && end > h.Latest().Offset {
			changes = append(changes, p.history.change(h))
			confirmations = append(confirmations, func() { p.history.markSaved(h) })
		}
	}
	if l.env.Meta.CommitAll(ctx, changes) == nil {
		for _, confirm := range confirmations {
			confirm()
		}
	}
	for p := range partitions {
		p.bounds.checkpoint.previous.Store(p.bounds.checkpoint.seen.Load())
	}
}
