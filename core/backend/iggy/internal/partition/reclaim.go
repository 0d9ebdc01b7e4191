package partition

import (
	"cmp"
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file has the methods with which the cleaner and retention delete segments and report on their work. See
// cleanup.go for their types, and package reclaim for the deletion itself.

// DeleteSegments implements cleaner.Log. It deletes the first count segments, which all end before the offset before.
// It returns cleaner.ErrStale if the log no longer begins at stored, or state is no longer current.
func (l cleanerLog) DeleteSegments(ctx context.Context, state *cleaner.State, stored, before int64, count uint32) error {
	p := l.p
	s := p.bounds.Snapshot()
	end, err := p.format.Locate(ctx, before)
	if err != nil || !s.OffsetsKnown() || s.Head.Offset != stored {
		return cmp.Or(err, cleaner.ErrStale)
	}
	return p.segments.Delete(ctx, cleaner.Sample{First: s.Start, End: end.Position, Count: count}, func() bool { return l.State() == state })
}

// TendPin implements cleaner.Log.
func (l cleanerLog) TendPin(ctx context.Context) error { return l.p.segments.Tend(ctx) }

// Report implements cleaner.Log. It stores the cleaner's current problem, or clears it if cause is nil.
func (l cleanerLog) Report(ctx context.Context, problem cleaner.Problem, cause error) {
	p, now := l.p, l.p.env.Now()
	_ = p.Journal.ChangeCleanup(ctx, p.ID, func(c *metastore.Cleanup) { // after an error, the next round reports again
		switch {
		// Nothing is stored for a deleted partition, or if the problem is the same as before.
		case p.Deleted(), c.Problem == string(problem):
		case cause == nil:
			c.Problem, c.Detail, c.Since = "", "", time.Time{}
		default:
			c.Problem, c.Detail, c.Since = string(problem), cause.Error(), cmp.Or(c.Since, now)
		}
	})
}

// Cleanup returns the stored status of compaction. It sends no request.
func (p *Partition) Cleanup() metastore.Cleanup { return metastore.ReadCleanup(p.Journal, p.ID) }

// EvictedKeys returns how many records this process has deleted for retention.bytes although compaction had kept them.
func (t *Topic) EvictedKeys() int64 { return t.stats.evicted.Load() }

// Evicted is called after retention.bytes has moved the log's start to the position before. In a compacted topic, it
// counts the deleted records that were the latest of their keys, and notes the time in the journal. Operators need to
// know that, because the size in Iggy includes hidden records, so the visible ones took less than the limit.
func (l *retentionLog) Evicted(ctx context.Context, before int64) {
	p, from, now := l.p, l.start, l.p.env.Now()
	state, t := p.hidden.Compaction.Load(), p.Topic()
	if t == nil || !t.Info.Config.Compact || state.End() == 0 {
		return
	}
	next, err := p.format.OffsetAt(ctx, message.Position(before))
	next = min(next, state.ReachedOffset())
	hidden := state.Count(from) - state.Count(next)
	live := next - from - hidden
	if err != nil || live <= 0 {
		return
	}
	p.stats.evicted.Add(live)
	_ = p.Journal.ChangeCleanup(ctx, p.ID, func(c *metastore.Cleanup) { // after an error, the next eviction stores it
		if now.Sub(c.Evicted) > time.Hour && !p.Deleted() {
			c.Evicted = now
		}
	})
}
