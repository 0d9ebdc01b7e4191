package recovery

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// baseCheck is what CheckBase remembers.
type baseCheck struct {
	busy part.Mutex // held while the base is diagnosed, repaired or given up
	// opened is when this gateway got the partition. A base whose commit is lost is older.
	opened time.Time
	// listed and settled are for loss.Bases.
	listed  atomic.Bool
	settled atomic.Int64
	refusal atomic.Pointer[baseRefusal]
}

// baseRefusal is why a partition is not served, as last seen.
type baseRefusal struct {
	loss.Refusal
	at time.Time
}

// expire makes the next check repeat the diagnosis of a refused partition.
func (c *baseCheck) expire() {
	if last := c.refusal.Load(); last != nil {
		c.refusal.CompareAndSwap(last, &baseRefusal{Refusal: last.Refusal})
	}
}

// CheckBase returns nil if the partition needs no base, or its base exists and reaches the log. It
// usually sends no request.
func (r *Loss) CheckBase(ctx context.Context) error {
	// Not the effective config, which depends on a cleanup.policy that may be lost with the journal.
	if t := r.Partition.Topic(); t == nil || !topicconfig.Rewrites(t.Info.Overrides) && !r.Hidden.Compacted.Load().Base().Exists() {
		return nil
	}
	if s := r.Bounds.Snapshot(); r.base.refusal.Load() == nil && s.KnowsHead() {
		if f, _ := r.recall(s); f.Listed && f.Reaches() && (!f.Base.Exists() || r.Bases.IsOpen(f.Base.Name)) {
			return nil
		}
	}
	if err := r.base.busy.Lock(ctx); err != nil {
		return err
	}
	defer r.base.busy.Unlock()
	last := r.base.refusal.Load()
	if last != nil && time.Since(last.at) < bounds.LossTTL {
		return last.Refusal
	}
	found, err := r.examineBase(ctx)
	switch {
	case err != nil:
		return part.NotSent(err)
	case !found.Refused:
		r.base.listed.Store(true)
		r.base.refusal.Store(nil)
		return nil
	}
	if found.Cause == loss.Overrun {
		r.ReportOverrun(ctx)
	}
	refusal := found.Refusal(r.Partition)
	if r.base.refusal.Store(&baseRefusal{refusal, time.Now()}); last == nil {
		r.Partition.Log.Error("a partition is not served", zap.Error(refusal))
	}
	return refusal
}

// examineBase diagnoses and repairs until the partition is sound, or only an operator can help.
func (r *Loss) examineBase(ctx context.Context) (none loss.Finding, _ error) {
	for {
		facts, state, err := r.gather(ctx)
		if err != nil {
			return none, err
		}
		v, err := r.diagnose(ctx, facts)
		v.State = state
		switch {
		case err != nil || v.Step == loss.Serve:
			return none, err
		case r.Hidden.Compacted.Load() != state: // the cleaner has committed meanwhile
			continue
		case r.Partition.Deleted():
			return none, backend.ErrUnknownTopic
		case v.Step == loss.Settle:
			r.base.settled.Store(facts.Head)
			return none, nil
		case v.Step != loss.Report:
			err = r.repair(ctx, v)
		case v.Cause == loss.Gap && r.AcceptTruncation:
			err = r.acceptBase(ctx, v.Finding, configured)
		default:
			return v.Finding, nil
		}
		if err != nil && !Outdated(err) {
			return none, err
		}
	}
}

// recall returns the facts that need no request, and the state that they are from. It reads that after the
// bounds, because the commit of a base precedes the deletion of segments.
func (r *Loss) recall(s bounds.Snapshot) (loss.Bases, *cleaner.State) {
	state, trimmed, t := r.Hidden.Compacted.Load(), r.Hidden.Trimmed.Load(), r.Partition.Topic()
	return loss.Bases{
		Base: state.Base(), Log: bounds.Extent{Start: s.Start, End: s.End}, Head: s.Head.Offset, Tail: s.Tail.Offset,
		Start: state.LogStart(trimmed, s.Head.Offset), Deleted: max(trimmed, state.Start()), Compacted: state.Covers(),
		Listed: r.base.listed.Load(), Settled: r.base.settled.Load(), Pads: r.pads(), Expires: t != nil && !catalog.Unlimited(t.Retention),
	}, state
}

// gather is recall, but polls what is not known.
func (r *Loss) gather(ctx context.Context) (f loss.Bases, state *cleaner.State, err error) {
	if s := r.Bounds.Snapshot(); !s.KnowsHead() || !s.Numbered() || r.base.refusal.Load() != nil {
		if err := r.pollHead(ctx); err != nil {
			return f, nil, err
		}
	}
	f, state = r.recall(r.Bounds.Snapshot())
	_, f.Guessed = r.Hidden.Holes.First(func(h bounds.Hole) bool { return h.Accepted && h.First < f.Log.Start })
	if f.Base.Exists() && f.Guessed { // the head leaves the gap out
		var first int64
		first, err = r.Format.OffsetAt(ctx, f.Log.Start)
		f.Head = max(f.Head, first)
	}
	if f.Base.Exists() && err == nil {
		if _, err = r.Bases.View(ctx, state); errors.Is(err, base.ErrUnusable) {
			f.Unusable, err = err, nil
		}
	}
	return f, state, err
}

// PollBounds polls the bounds and finds their offsets. Either can show a truncation.
func (r *Loss) PollBounds(ctx context.Context) error {
	if _, err := r.Stored.Probe(ctx); err != nil {
		return err
	}
	return r.Format.Refresh(ctx)
}

// pollHead is PollBounds, but ignores a hole that hides only the end.
func (r *Loss) pollHead(ctx context.Context) error {
	if err := r.PollBounds(ctx); !stored.AtHole(err) || !r.Bounds.Snapshot().KnowsHead() {
		return err
	}
	return nil
}

// repair takes the step Pad, Drop, Bridge or Adopt.
func (r *Loss) repair(ctx context.Context, v loss.Verdict) error {
	switch v.Step {
	case loss.Pad:
		if _, err := r.pad(ctx, loss.Shortfall{From: v.PadTo, End: v.PadTo}, v.PadTo); err != nil {
			return err
		}
		return r.pollHead(ctx)
	case loss.Drop:
		return r.SaveState(ctx, v.State, v.State.On(v.Next))
	case loss.Bridge:
		return r.replaceBase(ctx, v.State, v.Next)
	}
	// The log may have lost its end along with the commit. No append may come before that is known.
	r.Bounds.RequireOffset(v.Next.Cut)
	defer r.Bounds.ForgetStart()
	err := r.replaceBase(ctx, v.State, v.Next)
	if err == nil {
		r.Partition.Log.Warn("the internal stream did not have the latest compacted records of a partition, as after a power failure; they are served from their copy",
			zap.Stringer("copy", v.Next.Name))
	}
	return err
}

// replaceBase commits a base that no pass has led to. The transactions are read from the log again, because
// the index depends on what was hidden.
func (r *Loss) replaceBase(ctx context.Context, state *cleaner.State, next rewrite.Base) error {
	if err := r.Txns.Restart(ctx); err != nil {
		return err
	}
	defer r.ForgetRecords()
	return r.SaveState(ctx, state, new(cleaner.State).On(next))
}

// DoubtBase makes the next check find out whether Iggy has the base, although no consumer has asked for it.
func (r *Loss) DoubtBase(ctx context.Context) {
	if b := r.Hidden.Compacted.Load().Base(); b.Exists() {
		_, _ = r.Bases.Describe(ctx, b.Name) // it closes a base that is missing
	}
	r.base.expire()
}

// DamagedPage returns the page of the base that a reader has failed to read. It sends no request.
func (r *Loss) DamagedPage() (_ base.Damage, found bool) {
	return r.Bases.Damage(r.Hidden.Compacted.Load(), r.Bounds.Visible().Start)
}

// FindDamagedPages returns the run of unreadable pages around that page, if it still fails.
func (r *Loss) FindDamagedPages(ctx context.Context) (found loss.Finding, _ error) {
	state := r.Hidden.Compacted.Load()
	damage, damaged := r.Bases.Damage(state, r.Bounds.Visible().Start)
	if !damaged {
		return found, nil
	}
	lost, err := damage.Measure(ctx)
	if !lost.Empty() {
		lost.Note = "the other compacted records were not checked"
		found = loss.Finding{Cause: loss.DamagedPage, Loss: lost, State: state}
	}
	return found, err
}
