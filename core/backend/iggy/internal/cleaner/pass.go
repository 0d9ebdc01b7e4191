package cleaner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// skipBytes is the size of a hidden range that costs as much to read as one more
// request does.
const skipBytes = 64 << 10

// searchMessages is about how many messages have to be read to skip a range in the batch format. There,
// a message has several records, so the positions of the range's two ends have to be searched for.
const searchMessages = 8

// MaxHidden returns the longest run of hidden messages of a mean size that is cheaper
// to read than to skip. It is the last argument of State.Span.
func MaxHidden(meanSize int64) int64 { return skipBytes / max(meanSize, 1) }

var errStateTooLarge = errors.New("the list of hidden offsets exceeds its memory limit")

// passLimits say how a pass is run.
type passLimits struct {
	keys       int   // the largest number of distinct keys to index
	stateBytes int64 // the largest size of the resulting state
	// forced runs the pass even if it is not due.
	forced bool
	// rewritten is true if a rewrite will shorten the list of hidden offsets. A list that is too long
	// then does not pause compaction, and expired tombstones that do not fit in it are left to a later pass.
	rewritten bool
}

// compact runs a pass if one is due. It returns the state that it has saved, or else old.
func (c *Cleaner) compact(ctx context.Context, p Partition, n *notes, old *State, extent Extent, limits passLimits) (_ *State, err error) {
	now := c.opts.Now()
	if limits.rewritten {
		n.retryAt = time.Time{}
	}
	if now.Before(n.retryAt) {
		return old, nil
	}
	done := old.progress()
	from := max(done.clean, extent.Start)
	var end int64
	if limits.forced {
		end, err = cleanable(ctx, p, extent, now.UnixMilli())
	} else {
		end, err = n.dirty.end(ctx, p, extent, done, now.UnixMilli(), compaction.NewThrottle(c.opts.Rate))
	}
	if err != nil {
		return old, err
	}
	expired, pending := done.horizons.expire(now.UnixMilli())
	end = max(end, from)
	tombstonesExpire := len(pending) < len(done.horizons)
	// No dirty records are due, and no tombstone has expired, so only a forced pass runs.
	if end == from && !tombstonesExpire && !limits.forced {
		n.backlog = false
		return old, nil
	}
	run := pass{
		log: p.Log, old: old, extent: extent, from: from, expired: expired, limits: limits,
		keys: compaction.NewKeyTable(from, end, limits.keys), throttle: compaction.NewThrottle(c.opts.Rate),
		hidden: newBuilder(old, extent.Start),
	}
	if err := run.index(ctx); err != nil {
		return old, err
	}
	if err := run.judgeAll(ctx); err != nil {
		if errors.Is(err, errStateTooLarge) && !limits.rewritten {
			n.retryAt = now.Add(longBackoff)
		}
		return old, err
	}
	cfg := p.Settings().Config
	if !cfg.Compact {
		return old, ErrStale
	}
	// If the pass has kept an expired tombstone, the expired horizons stay too, so that a later pass hides it.
	if run.postponed {
		pending = done.horizons
	}
	if run.newTombstones {
		// The values that these tombstones delete stay visible until the new state is saved. So
		// delete.retention.ms counts from now, and not from the beginning of the pass.
		pending = pending.add(horizon{run.keys.End(), compaction.DeleteHorizon(&cfg, c.opts.Now().UnixMilli())})
	}
	next, err := run.hidden.finish(header{clean: run.keys.End(), kept: run.kept, horizons: pending})
	if err != nil {
		return old, err
	}
	if err := p.Log.SaveState(ctx, old, next); err != nil {
		return old, err
	}
	n.backlog = run.keys.End() < end
	n.keptBytes = run.keptBytes
	n.dirty = dirtyPart{from: run.keys.End(), keptSize: run.keptBytes / max(run.kept, 1)}
	c.opts.Log.Debug("compacted", zap.String("topic", p.Topic), zap.Int32("partition", p.ID.Index),
		zap.Int64("to", run.keys.End()), zap.Int64("of", end), zap.Int64("kept", run.kept), zap.Int64("state_bytes", stateSize(next)))
	return next, nil
}

// pass is one compaction of a partition. It reads the log twice: index finds the latest offset of each
// key among the dirty records, and judgeAll then hides every record that one of those supersedes.
type pass struct {
	log      Log
	old      *State
	extent   Extent
	from     int64 // first dirty offset
	expired  int64 // tombstones before this offset have expired
	limits   passLimits
	keys     *compaction.KeyTable
	throttle *compaction.Throttle

	indexed         stretches
	hidden          *builder
	kept, keptBytes int64
	newTombstones   bool // a dirty tombstone was kept, and needs a horizon
	postponed       bool // an expired tombstone was kept, because the state was too large
}

// index reads the keys of the dirty records, as far as they fit in memory.
func (p *pass) index(ctx context.Context) error {
	return scan(ctx, p.log, p.throttle, p.from, p.keys.End(), func(r Record) bool {
		if !p.keys.Index(r.Record) {
			return false
		}
		p.indexed.add(r)
		return true
	})
}

// judgeAll judges every visible record. It skips the long stretches of which index has shown that all their
// records are removed, and hides those as a whole.
//
// Only offsets that index or judgeAll has read are hidden. So a record that the server cannot read now is
// not lost if it becomes readable again.
func (p *pass) judgeAll(ctx context.Context) error {
	at := p.extent.Start
	// Skipping a range takes extra requests, so only a range of more than maxHidden offsets is skipped.
	maxHidden := max(MaxHidden(p.extent.MeanSize), searchMessages*(p.extent.PerMessage-1))
	for _, removed := range p.indexed.without(p.keys.Latest()) {
		if removed.next-removed.first <= maxHidden {
			continue
		}
		if err := p.judgeRange(ctx, at, removed.first, maxHidden); err != nil {
			return err
		}
		p.hidden.hide(removed.first, removed.next)
		at = removed.next
	}
	return p.judgeRange(ctx, at, p.keys.End(), maxHidden)
}

// judgeRange judges the visible records from at up to end. It skips hidden ranges that are longer than maxHidden.
func (p *pass) judgeRange(ctx context.Context, at, end, maxHidden int64) error {
	for old := p.old.Cursor(at); at < end; {
		first, next := p.old.Span(at, end, maxHidden)
		if first == next {
			break
		}
		err := scan(ctx, p.log, p.throttle, first, next, func(r Record) bool {
			if !old.Hides(r.Offset) {
				p.judge(r)
			}
			return p.hidden.size() <= p.limits.stateBytes
		})
		if err != nil {
			return err
		}
		if p.hidden.size() > p.limits.stateBytes {
			return fmt.Errorf("%w of %d bytes", errStateTooLarge, p.limits.stateBytes)
		}
		at = next
	}
	return nil
}

// judge hides a record, or counts it as kept.
func (p *pass) judge(r Record) {
	verdict := p.keys.Judge(r.Record)
	expired := verdict == compaction.Tombstone && r.Offset < p.expired
	// The list of hidden offsets is getting too long. This tombstone can wait until a rewrite has shortened it.
	if expired && p.limits.rewritten && p.hidden.size() > max(p.limits.stateBytes/2, minStateBytes) {
		expired = false
		p.postponed = true
	}
	if verdict == compaction.Remove || expired {
		p.hidden.hide(r.Offset, r.Offset+1)
		return
	}
	p.kept++
	p.keptBytes += r.Size
	if verdict == compaction.Tombstone && r.Offset >= p.from {
		p.newTombstones = true
	}
}
