package partition

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// DeleteRecords moves the log start offset that Kafka clients see, and returns it.
//
// Iggy deletes only whole segments, so the journal holds this offset. The records stay in
// Iggy, and native clients still read them. If Iggy's own start is higher, that one counts.
// The journal gets the offset even then, because another node or a backup may have the records.
// A cached batch is served whole even if it begins below the start, as in Kafka.
func (p *Partition) DeleteRecords(ctx context.Context, before int64) (int64, error) {
	if err := p.trimming.Lock(ctx); err != nil {
		return -1, err
	}
	b, err := p.Bounds(ctx)
	s := p.bounds.Snapshot()
	if err == nil {
		b = p.bounds.VisibleAt(s)
	}
	if err == nil && before > b.End {
		err = part.OutOfRange(before, b)
	}
	if err != nil || before <= p.storedStart() {
		p.trimming.Unlock()
		return b.Start, err
	}
	return p.trimAndUnlock(ctx, before, s.TruncationCount)
}

// storedStart returns the start that the journal has, whatever Iggy has deleted.
func (p *Partition) storedStart() int64 {
	return max(p.hidden.TrimmedStart.Load(), p.hidden.Compaction.Load().Start())
}

// keepStart stores a start that Iggy has shown after a number of truncations, so that it does not move back.
func (p *Partition) keepStart(ctx context.Context, start int64, truncations int) error {
	if err := p.trimming.Lock(ctx); err != nil {
		return err
	}
	if start <= p.storedStart() || p.bounds.TruncationCount() != truncations {
		p.trimming.Unlock()
		return nil
	}
	_, err := p.trimAndUnlock(ctx, start, truncations)
	return err
}

// trimAndUnlock runs trim, and waits for it as long as clients wait for a commit. The trim
// continues without its caller, so that readers end up seeing what the journal has.
func (p *Partition) trimAndUnlock(ctx context.Context, before int64, truncations int) (int64, error) {
	ctx, cancel := p.Journal.WithTimeout(ctx)
	defer cancel()
	done := make(chan error, 1)
	started := p.env.Tasks.Go(func(ctx context.Context) {
		done <- p.trim(ctx, before, truncations)
		p.trimming.Unlock()
	})
	if !started {
		p.trimming.Unlock()
		return -1, backend.ErrUnavailable
	}
	select {
	case err := <-done:
		if err != nil {
			return -1, err
		}
		return p.CachedBounds().Start, nil
	case <-ctx.Done():
		return -1, fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, ctx.Err())
	}
}

// trim stores the new start and applies it, unless the log has been truncated since the
// given count. The caller did not mean the records that were appended after that.
func (p *Partition) trim(ctx context.Context, before int64, truncations int) error {
	key := p.Key(metastore.KeyStart)
	// With the lineage, the start cannot pass to a log that replaces this one.
	if err := p.Journal.Commit(ctx, append([]journal.Change{metastore.SetNumber(key, before)}, p.bounds.Checkpoint.UnsavedLineage()...)); err != nil {
		return err
	}
	outdated := p.loss.BetweenTruncations(func() error {
		switch {
		case p.Deleted():
			return backend.ErrUnknownTopic
		case p.bounds.TruncationCount() != truncations:
			return backend.ErrOutcomeUnknown
		}
		p.hidden.TrimmedStart.Store(before)
		return nil
	})
	if outdated == nil {
		p.cache.DropBefore(before)
		p.bounds.Watchers.Wake()
		return nil
	}
	// Undo the commit. If that fails, the next start or the next truncation does it.
	err := p.Journal.Amend(ctx, func() []journal.Change {
		switch trimmed := p.hidden.TrimmedStart.Load(); {
		case errors.Is(outdated, backend.ErrUnknownTopic) && !p.Journal.HasTopic(p.ID.Topic): // otherwise the topic may return
			return []journal.Change{{Key: key}, p.bounds.Checkpoint.LineageChange(logend.Lineage{})}
		case trimmed > 0:
			return append(p.bounds.Checkpoint.UnsavedLineage(), metastore.SetNumber(key, trimmed))
		}
		return append(p.bounds.Checkpoint.UnsavedLineage(), journal.Change{Key: key})
	})
	return errors.Join(outdated, err)
}
