package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// maxFillerBytes is the size of the messages that fill a segment. Producers wait for one at most.
const maxFillerBytes = 1 << 20

// Rewritten reports whether the partition is rewritten or has a base. The cleaner then applies its retention.
func (p *Partition) Rewritten() bool {
	t := p.Topic()
	return p.hidden.Base().Exists() || t != nil && t.Info.Config.Rewrite
}

// ForRewrites returns the partition as one round of the cleaner rewrites it.
func (p *Partition) ForRewrites() cleaner.Rewriter { return &rewriter{p, time.Now()} }

type rewriter struct {
	p *Partition
	// began is when the round did. This gateway led the partition by then.
	began time.Time
}

func (w *rewriter) Measure(ctx context.Context) (cleaner.Measured, error) {
	truncations := w.p.bounds.TruncationCount()
	sample, err := w.p.segments.Sample(ctx)
	s := w.p.bounds.Snapshot()
	if err == nil && s.Tail.Position < sample.End {
		err = fmt.Errorf("%w: the log end offset is not known yet", backend.ErrUnavailable)
	}
	return w.measured(sample, s.Tail.Offset, truncations), err
}

func (w *rewriter) CheckSpace(ctx context.Context, bytes int64) error {
	return diskguard.CheckSpace(ctx, w.p.env.Server, bytes)
}

func (w *rewriter) Roll(ctx context.Context, segmentSize int64, throttle *compaction.Throttle) (cleaner.Measured, error) {
	before, err := w.Measure(ctx)
	now, size, disk := before, min(segmentSize/4, maxFillerBytes), diskguard.SpaceMeter{Server: w.p.env.Server}
	// No segment is deleted while the log has native messages.
	for filled := int64(0); err == nil && now.Sealed <= before.Sealed && w.p.bounds.NativeMessages() == 0; filled += size {
		if filled > segmentSize+size {
			return now, errors.New("the Iggy server does not seal the active segment, although it is full")
		}
		if err = disk.Take(ctx, size); err != nil {
			break
		}
		if err = cmp.Or(w.p.Fill(ctx, int(size)), throttle.Spend(ctx, size)); err == nil {
			now, err = w.Measure(ctx)
		}
		if now.Sample.First != before.Sample.First { // an earlier deletion has ended
			before, filled = now, 0
		}
	}
	now.Rolled = true
	return now, err
}

func (w *rewriter) Oldest(ctx context.Context) (int64, error) {
	ms, _, err := w.p.firstAppended(ctx, w.p.bounds.Positions())
	return ms, err
}

func (w *rewriter) Trim(ctx context.Context, state *cleaner.State, before int64) error {
	if w.p.hidden.Compaction.Load() != state {
		return cleaner.ErrStale
	}
	_, err := w.p.DeleteRecords(ctx, before)
	return err
}

func (w *rewriter) Copy(ctx context.Context, state *cleaner.State, estimate int64, throttle *compaction.Throttle) (rewrite.Base, error) {
	b, err := w.copy(ctx, state, estimate, throttle)
	if errors.Is(err, base.ErrOutgrown) {
		return w.copy(ctx, state, base.Large, throttle)
	}
	return b, err
}

func (w *rewriter) copy(ctx context.Context, state *cleaner.State, estimate int64, throttle *compaction.Throttle) (_ rewrite.Base, err error) {
	p, old := w.p, state.Base()
	cut, err := w.cutOf(ctx, state)
	if err != nil {
		return old, err
	}
	name, err := p.bases.NewName(ctx, old.Name, cut, w.began)
	if err != nil {
		return old, err
	}
	defer func() {
		if err != nil { // nobody knows of it yet, and the disk may be full. After an error, Collect deletes it.
			_ = p.bases.Delete(ctx, name)
		}
	}()
	to, err := p.bases.Create(ctx, rewrite.Base{
		Name: name, Start: state.Start(), Cut: cut, Erased: max(old.Erased, min(state.HiddenEnd(), cut)),
		Native: old.Native || p.bounds.NativeMessages() > 0,
	}, estimate, throttle)
	if err != nil {
		return old, err
	}
	if err := (&copier{p: p, state: state, to: to, throttle: throttle}).run(ctx, cut); err != nil {
		return old, err
	}
	// Neither the producers nor the transactions can be read from the deleted segments again.
	producers, err := p.Writer.AllProducers(ctx)
	if err == nil {
		err = p.txns.SaveUpTo(ctx, cut)
	}
	if err == nil && p.hidden.Compaction.Load() != state { // a copy of lost records must never be complete
		err = cleaner.ErrStale
	}
	if err != nil {
		return old, err
	}
	return to.Finish(ctx, producers)
}

// cutOf returns the end of the last pass, or of the batch in which it ended.
func (w *rewriter) cutOf(ctx context.Context, state *cleaner.State) (int64, error) {
	cut := max(state.Clean(), w.p.bounds.Snapshot().Head.Offset) // all that was deleted before is hidden
	if old := state.Base().Cut; cut <= old {
		return old, nil
	}
	at, err := w.p.format.Locate(ctx, cut)
	if err != nil || at.Offset >= cut {
		return cut, err
	}
	return w.p.format.OffsetAt(ctx, at.Position+1)
}

// confirm returns nil if the base of a state is current, and Iggy still has it.
func (w *rewriter) confirm(ctx context.Context, state *cleaner.State) error {
	err := w.p.loss.CheckBase(ctx)
	if b := state.Base(); err == nil && b.Exists() {
		_, err = w.p.bases.Describe(ctx, b.Name)
	}
	if err == nil && w.p.hidden.Compaction.Load() != state {
		return cleaner.ErrStale
	}
	return err
}

func (w *rewriter) Delete(ctx context.Context, state *cleaner.State, m cleaner.Measured) error {
	p, sample := w.p, m.Sample
	if err := w.confirm(ctx, state); err != nil {
		return err
	}
	// A message has to stay. It shows where the log continues, and that nothing is missing before it.
	switch {
	case p.format.IsBatchFormat() && p.bounds.Positions().End <= sample.End:
		if err := p.Fill(ctx, 0); err != nil {
			return err
		}
	case !p.format.IsBatchFormat() && state.Base().Cut <= m.End:
		sample.End, sample.Count = sample.End-1, sample.Count-1
	}
	return p.segments.Delete(ctx, sample, func() bool {
		return p.hidden.Compaction.Load() == state && p.bounds.TruncationCount() == m.Truncations
	})
}

func (w *rewriter) Collect(ctx context.Context, state *cleaner.State) error {
	p, current := w.p, state.Base()
	names, err := p.bases.ListAfter(ctx, w.began)
	if err != nil || len(names) == 0 || len(names) == 1 && current.Exists() && names[0] == current.Name {
		return err
	}
	b, err := p.Bounds(ctx)
	if err == nil {
		err = cmp.Or(w.confirm(ctx, state), p.Journal.Current(ctx)) // so no name is that of a later leader
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		obsolete := current.Replaces(name, b.Start, b.End)
		if !obsolete && name.Generation > current.Name.Generation {
			_, err := p.bases.Describe(ctx, name)
			obsolete = errors.Is(err, base.ErrIncomplete)
			if err != nil && !errors.Is(err, base.ErrUnusable) {
				return err
			}
		}
		if obsolete {
			if err := p.bases.Delete(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}
