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

// This file checks the base of a compacted partition. Iggy cannot remove single messages, so a rewrite copies the
// surviving older records into a base, commits that in the journal, and deletes the log's segments before the cut.
// After a power failure, the journal, the base and the log may no longer fit together.
//
// Package partition calls CheckBase before it uses such a partition. CheckBase gathers facts, and package loss returns
// a verdict. If a repair loses no record, examineBase makes it and looks again. Otherwise the partition is refused.

// baseCheck is what CheckBase remembers.
type baseCheck struct {
	busy part.Mutex // held while the base is diagnosed, repaired or given up
	// opened is when this gateway got the partition. Any list of Iggy's bases that is newer will do for the check,
	// because a base whose commit the journal has lost was written before that.
	opened time.Time
	// listed is true once a check has listed the bases in Iggy, and has found none that the journal has lost.
	listed atomic.Bool
	// settled is the offset at the log's head when a check last found that no base is needed for the offsets before it.
	// While the head stays there, that check is not repeated.
	settled atomic.Int64
	refusal atomic.Pointer[baseRefusal]
}

// baseRefusal is why the last check has refused the partition, and when. CheckBase returns it again, without a new
// diagnosis, until it is bounds.LossTTL old.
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

// CheckBase returns nil if the partition needs no base, or if its base exists and no offsets are missing between the
// base and the log. Otherwise it repairs the partition, or returns a loss.Refusal. It usually sends no request.
func (r *Loss) CheckBase(ctx context.Context) error {
	if !r.mayHaveBase() || r.baseKnownSound() {
		return nil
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
	if found.Cause == loss.Overrun { // Iggy has deleted segments before a rewrite had copied them
		r.ReportOverrun(ctx)
	}
	refusal := found.Refusal(r.Partition)
	r.base.refusal.Store(&baseRefusal{refusal, time.Now()})
	if last == nil { // the refusal is new
		r.Partition.Log.Error("a partition is not served", zap.Error(refusal))
	}
	return refusal
}

// mayHaveBase reports whether the partition has a base, or belongs to a topic that is rewritten.
func (r *Loss) mayHaveBase() bool {
	topic := r.Partition.Topic()
	if topic == nil {
		return false
	}
	// This looks only at the configs that are set on the topic itself. Its effective config would not do: that depends
	// on a cleanup.policy in the journal, which the same power failure may have lost.
	return topicconfig.Rewrites(topic.Info.Overrides) || r.Hidden.Compacted.Load().Base().Exists()
}

// baseKnownSound reports whether the facts in memory already show that the base is fine, so that no request is needed.
func (r *Loss) baseKnownSound() bool {
	s := r.Bounds.Snapshot()
	if r.base.refusal.Load() != nil || !s.KnowsHead() {
		return false
	}
	facts, _ := r.knownFacts(s)
	// Listed is r.base.listed. Reaches is true if every offset before the log's head is in the base, or was deleted on
	// purpose.
	if !facts.Listed || !facts.Reaches() {
		return false
	}
	return !facts.Base.Exists() || r.Bases.IsOpen(facts.Base.Name)
}

// examineBase diagnoses and repairs until the partition is sound, or only an operator can help. In the
// second case it returns the finding.
func (r *Loss) examineBase(ctx context.Context) (none loss.Finding, _ error) {
	for {
		facts, state, err := r.gatherFacts(ctx)
		if err != nil {
			return none, err
		}
		v, err := r.diagnose(ctx, facts)
		if err != nil || v.Step == loss.Serve { // Serve: nothing is lost
			return none, err
		}
		if r.Hidden.Compacted.Load() != state { // compaction has committed meanwhile, so the facts are outdated
			continue
		}
		if r.Partition.Deleted() {
			return none, backend.ErrUnknownTopic
		}
		v.State = state
		switch v.Step {
		case loss.Settle: // the log needs no base before its first offset
			r.base.settled.Store(facts.Head)
			return none, nil
		case loss.Report: // records are lost
			// A Gap is offsets that are missing between the base and the log because Iggy has lost the log's end. It is
			// the only cause here that iggy.accept_truncation covers.
			if v.Cause != loss.Gap || !r.AcceptTruncation {
				return v.Finding, nil
			}
			err = r.acceptBase(ctx, v.Finding, configured)
		default:
			err = r.repair(ctx, v)
		}
		if err != nil && !Outdated(err) { // Outdated: the partition has changed meanwhile, so it is examined again
			return none, err
		}
	}
}

// knownFacts returns the facts that need no request, and the compaction state that they are from.
//
// A rewrite first commits its base, and then deletes the segments that the base replaces. So the state is
// read after the snapshot s. In the other order, an old base and a new log start would look like a loss.
func (r *Loss) knownFacts(s bounds.Snapshot) (loss.Bases, *cleaner.State) {
	state := r.Hidden.Compacted.Load()
	trimmed := r.Hidden.Trimmed.Load() // the log start offset that DeleteRecords or retention has set
	topic := r.Partition.Topic()
	return loss.Bases{
		Base:      state.Base(),
		Log:       bounds.Extent{Start: s.Start, End: s.End},
		Head:      s.Head.Offset,
		Tail:      s.Tail.Offset,
		Start:     state.LogStart(trimmed, s.Head.Offset), // as clients see it
		Deleted:   max(trimmed, state.Start()),            // the offsets below it were deleted on purpose
		Compacted: state.Covers(),                         // an end offset that compaction has seen
		Listed:    r.base.listed.Load(),
		Settled:   r.base.settled.Load(),
		Pads:      r.pads(),                                            // the format allows padding
		Expires:   topic != nil && !catalog.Unlimited(topic.Retention), // Iggy itself may delete segments
	}, state
}

// gatherFacts is like knownFacts, but polls the bounds if necessary, and tries to open the base.
func (r *Loss) gatherFacts(ctx context.Context) (f loss.Bases, state *cleaner.State, err error) {
	s := r.Bounds.Snapshot()
	// Poll unless the offsets at the log's head and end are known. Also poll a refused partition, whose records may be
	// back.
	if !s.KnowsHead() || !s.Numbered() || r.base.refusal.Load() != nil {
		if err := r.pollHead(ctx); err != nil {
			return f, nil, err
		}
	}
	f, state = r.knownFacts(r.Bounds.Snapshot())
	// A log that has lost all its messages continues after an accepted hole. Its start then proves nothing about what
	// came before, and Guessed tells package loss so.
	acceptedBeforeStart := func(h bounds.Hole) bool { return h.Accepted && h.First < f.Log.Start }
	_, f.Guessed = r.Hidden.Holes.First(acceptedBeforeStart)
	if !f.Base.Exists() {
		return f, state, nil
	}
	if f.Guessed { // the snapshot's head lies before that hole, but the diagnosis needs the offset after it
		afterGap, err := r.Format.OffsetAt(ctx, f.Log.Start)
		if err != nil {
			return f, state, err
		}
		f.Head = max(f.Head, afterGap)
	}
	_, err = r.Bases.View(ctx, state) // opens the base
	if errors.Is(err, base.ErrUnusable) {
		f.Unusable = err
		return f, state, nil
	}
	return f, state, err
}

// PollBounds asks the server where the log starts and ends, and finds the Kafka offsets of those positions. Either step
// can discover a truncation.
func (r *Loss) PollBounds(ctx context.Context) error {
	if _, err := r.Stored.Probe(ctx); err != nil {
		return err
	}
	return r.Format.Refresh(ctx)
}

// pollHead is PollBounds for a caller that needs only the head, which is the start of the log. It ignores the error of
// a hole that hides only the end.
func (r *Loss) pollHead(ctx context.Context) error {
	err := r.PollBounds(ctx)
	if stored.AtHole(err) && r.Bounds.Snapshot().KnowsHead() {
		return nil
	}
	return err
}

// repair carries out a verdict that loses no record. v.Next is the base that the partition gets, and v.State the
// compaction state that was diagnosed.
func (r *Loss) repair(ctx context.Context, v loss.Verdict) error {
	switch v.Step {
	case loss.Pad:
		// The log is empty, and ends at PadTo. If the server skipped positions before the next message, they would look
		// like deleted segments. Given a shortfall of no positions, pad prevents that by appending a single message.
		if _, err := r.pad(ctx, loss.Shortfall{From: v.PadTo, End: v.PadTo}, v.PadTo); err != nil {
			return err
		}
		return r.pollHead(ctx)
	case loss.Drop: // retention has passed the base
		return r.SaveState(ctx, v.State, v.State.On(v.Next))
	case loss.Bridge: // move the cut over offsets that never had a record
		return r.replaceBase(ctx, v.State, v.Next)
	}
	return r.adoptBase(ctx, v)
}

// adoptBase commits a base that Iggy has, but whose commit the journal has lost.
func (r *Loss) adoptBase(ctx context.Context, v loss.Verdict) error {
	// The same power failure may have cut the log's end off. ForgetStart forces a poll before the next append, and
	// RequireOffset makes that poll report a loss if the log ends before the cut.
	r.Bounds.RequireOffset(v.Next.Cut)
	defer r.Bounds.ForgetStart()
	if err := r.replaceBase(ctx, v.State, v.Next); err != nil {
		return err
	}
	r.Partition.Log.Warn("the internal stream did not have the latest compacted records of a partition, as after a power failure; they are served from their copy",
		zap.Stringer("copy", v.Next.Name))
	return nil
}

// replaceBase commits a base that does not come from a rewrite, and drops the rest of the compaction state. Records
// that compaction had removed can then be visible again. The transaction index has forgotten which of them were
// aborted, so it is rebuilt from the log.
func (r *Loss) replaceBase(ctx context.Context, state *cleaner.State, next rewrite.Base) error {
	if err := r.Txns.Restart(ctx); err != nil {
		return err
	}
	defer r.ForgetRecords() // empties the caches
	return r.SaveState(ctx, state, new(cleaner.State).On(next))
}

// DoubtBase asks Iggy whether it still has the base, and makes the next CheckBase examine a refused partition again. A
// missing base is thus noticed even if no consumer reads it.
func (r *Loss) DoubtBase(ctx context.Context) {
	if b := r.Hidden.Compacted.Load().Base(); b.Exists() {
		_, _ = r.Bases.Describe(ctx, b.Name) // closes a missing base, which baseKnownSound then notices
	}
	r.base.expire()
}

// DamagedPage returns the page of the base that a reader has failed to read. A base is stored and read in pages of
// consecutive records. DamagedPage sends no request.
func (r *Loss) DamagedPage() (_ base.Damage, found bool) {
	return r.Bases.Damage(r.Hidden.Compacted.Load(), r.Bounds.Visible().Start)
}

// FindDamagedPages reads the page of DamagedPage again. If that still fails, it returns a finding with
// the consecutive unreadable pages around it.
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
