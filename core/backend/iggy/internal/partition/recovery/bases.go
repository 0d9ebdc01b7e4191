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
	lock part.Mutex // held while the base is diagnosed, repaired or given up
	// openedAt is when this gateway got the partition. Any list of Iggy's bases that is newer will do for the check,
	// because a base whose commit the journal has lost was written before that.
	openedAt time.Time
	// basesListed is true once a check has listed the bases in Iggy, and has found none that the journal has lost.
	basesListed atomic.Bool
	// noBaseNeededBefore is the offset at the log's head when a check last found that no base is needed for the offsets
	// before it. While the head stays there, that check is not repeated.
	noBaseNeededBefore atomic.Int64
	refusal            atomic.Pointer[baseRefusal]
}

// baseRefusal is why the last check has refused the partition, and when. CheckBase returns it again, without a new
// diagnosis, until it is bounds.LossTTL old.
type baseRefusal struct {
	loss.Refusal
	refusedAt time.Time
}

// expireRefusal makes the next check repeat the diagnosis of a refused partition.
func (c *baseCheck) expireRefusal() {
	if last := c.refusal.Load(); last != nil {
		c.refusal.CompareAndSwap(last, &baseRefusal{Refusal: last.Refusal})
	}
}

// CheckBase returns nil if the partition needs no base, or if its base exists and no offsets are missing between the
// base and the log. Otherwise it repairs the partition, or returns a loss.Refusal. It usually sends no request.
func (l *LossHandler) CheckBase(ctx context.Context) error {
	if !l.mayHaveBase() || l.baseKnownSound() {
		return nil
	}
	if err := l.baseCheck.lock.Lock(ctx); err != nil {
		return err
	}
	defer l.baseCheck.lock.Unlock()
	last := l.baseCheck.refusal.Load()
	if last != nil && time.Since(last.refusedAt) < bounds.LossTTL {
		return last.Refusal
	}
	found, err := l.examineBase(ctx)
	switch {
	case err != nil:
		return part.TranslateUnsent(err)
	case !found.Refused:
		l.baseCheck.basesListed.Store(true)
		l.baseCheck.refusal.Store(nil)
		return nil
	}
	if found.Cause == loss.DeletedBeforeCopy {
		l.WarnOfDeletedSegments(ctx)
	}
	refusal := found.Refusal(l.Partition)
	l.baseCheck.refusal.Store(&baseRefusal{refusal, time.Now()})
	if last == nil { // the refusal is new
		l.Partition.Log.Error("a partition is not served", zap.Error(refusal))
	}
	return refusal
}

// mayHaveBase reports whether the partition has a base, or belongs to a topic that is rewritten.
func (l *LossHandler) mayHaveBase() bool {
	topic := l.Partition.Topic()
	if topic == nil {
		return false
	}
	// This looks only at the configs that are set on the topic itself. Its effective config would not do: that depends
	// on a cleanup.policy in the journal, which the same power failure may have lost.
	return topicconfig.Rewrites(topic.Info.Overrides) || l.Hidden.Base().Exists()
}

// baseKnownSound reports whether the facts in memory already show that the base is fine, so that no request is needed.
func (l *LossHandler) baseKnownSound() bool {
	s := l.Bounds.Snapshot()
	if l.baseCheck.refusal.Load() != nil || !s.KnowsHead() {
		return false
	}
	facts, _ := l.knownFacts(s)
	if !facts.BasesListed || !facts.NoOffsetsMissing() {
		return false
	}
	return !facts.Base.Exists() || l.Bases.IsOpen(facts.Base.Name)
}

// examineBase diagnoses and repairs until the partition is sound, or only an operator can help. In the
// second case it returns the finding.
func (l *LossHandler) examineBase(ctx context.Context) (none loss.Finding, _ error) {
	for {
		facts, state, err := l.gatherFacts(ctx)
		if err != nil {
			return none, err
		}
		v, err := l.diagnose(ctx, facts)
		if err != nil || v.Step == loss.NothingLost {
			return none, err
		}
		if l.Hidden.Compaction.Load() != state { // compaction has committed meanwhile, so the facts are outdated
			continue
		}
		if l.Partition.Deleted() {
			return none, backend.ErrUnknownTopic
		}
		v.Compaction = state
		switch v.Step {
		case loss.NoBaseNeeded:
			l.baseCheck.noBaseNeededBefore.Store(facts.HeadOffset)
			return none, nil
		case loss.ReportLoss:
			// The loss of the log's end is the only cause here that iggy.accept_truncation covers.
			if v.Cause != loss.TruncatedAfterBase || !l.AcceptTruncation {
				return v.Finding, nil
			}
			err = l.acceptBase(ctx, v.Finding, settingAsPrincipal)
		default:
			err = l.repair(ctx, v)
		}
		if err != nil && !IsFindingOutdated(err) { // after an outdated finding, the partition is examined again
			return none, err
		}
	}
}

// knownFacts returns the facts that need no request, and the compaction state that they are from.
//
// A rewrite first commits its base, and then deletes the segments that the base replaces. So the state is
// read after the snapshot s. In the other order, an old base and a new log start would look like a loss.
func (l *LossHandler) knownFacts(s bounds.Snapshot) (loss.BaseFacts, *cleaner.State) {
	state := l.Hidden.Compaction.Load()
	trimmed := l.Hidden.TrimmedStart.Load() // the log start offset that DeleteRecords or retention has set
	topic := l.Partition.Topic()
	return loss.BaseFacts{
		Base:               state.Base(),
		Positions:          bounds.Extent{Start: s.Start, End: s.End},
		HeadOffset:         s.Head.Offset,
		TailOffset:         s.Tail.Offset,
		VisibleStart:       state.LogStart(trimmed, s.Head.Offset),
		DeletedBefore:      max(trimmed, state.Start()), // the offsets below it were deleted on purpose
		CompactionReached:  state.ReachedOffset(),
		BasesListed:        l.baseCheck.basesListed.Load(),
		NoBaseNeededBefore: l.baseCheck.noBaseNeededBefore.Load(),
		CanPad:             l.canPad(),
		IggyMayDelete:      topic != nil && !catalog.Unlimited(topic.Retention),
	}, state
}

// gatherFacts is like knownFacts, but polls the bounds if necessary, and tries to open the base.
func (l *LossHandler) gatherFacts(ctx context.Context) (f loss.BaseFacts, state *cleaner.State, err error) {
	s := l.Bounds.Snapshot()
	// Poll unless the offsets at the log's head and end are known. Also poll a refused partition, whose records may be
	// back.
	if !s.KnowsHead() || !s.OffsetsKnown() || l.baseCheck.refusal.Load() != nil {
		if err := l.pollHead(ctx); err != nil {
			return f, nil, err
		}
	}
	f, state = l.knownFacts(l.Bounds.Snapshot())
	// A log that has lost all its messages continues after an accepted hole. Its start then proves nothing about what
	// came before.
	acceptedBeforeStart := func(h bounds.Hole) bool { return h.Accepted && h.First < f.Positions.Start }
	_, f.StartsAfterHole = l.Hidden.Holes.First(acceptedBeforeStart)
	if !f.Base.Exists() {
		return f, state, nil
	}
	if f.StartsAfterHole { // the snapshot's head lies before that hole, but the diagnosis needs the offset after it
		afterGap, err := l.Format.OffsetAt(ctx, f.Positions.Start)
		if err != nil {
			return f, state, err
		}
		f.HeadOffset = max(f.HeadOffset, afterGap)
	}
	_, err = l.Bases.View(ctx, state) // opens the base
	if errors.Is(err, base.ErrUnusable) {
		f.UnusableErr = err
		return f, state, nil
	}
	return f, state, err
}

// PollBounds asks the server where the log starts and ends, and finds the Kafka offsets of those positions. Either step
// can discover a truncation.
func (l *LossHandler) PollBounds(ctx context.Context) error {
	if _, err := l.IggyLog.PollStartAndEnd(ctx); err != nil {
		return err
	}
	return l.Format.Refresh(ctx)
}

// pollHead is PollBounds for a caller that needs only the head, which is the start of the log. It ignores the error of
// a hole that hides only the end.
func (l *LossHandler) pollHead(ctx context.Context) error {
	err := l.PollBounds(ctx)
	if stored.IsHoleError(err) && l.Bounds.Snapshot().KnowsHead() {
		return nil
	}
	return err
}

// repair carries out a verdict that loses no record.
func (l *LossHandler) repair(ctx context.Context, v loss.Verdict) error {
	switch v.Step {
	case loss.PadLog:
		// The log is empty, and ends at PadTo. If the server skipped positions before the next message, they would look
		// like deleted segments. Given a shortfall of no positions, pad prevents that by appending a single message.
		if _, err := l.pad(ctx, loss.Shortfall{FirstLost: v.PadTo, LogEnd: v.PadTo}, v.PadTo); err != nil {
			return err
		}
		return l.pollHead(ctx)
	case loss.DropBase: // retention has passed the base
		return l.ReplaceCompaction(ctx, v.Compaction, v.Compaction.WithBase(v.NextBase))
	case loss.AdvanceCut: // over offsets that never had a record
		return l.replaceBase(ctx, v.Compaction, v.NextBase)
	}
	return l.adoptBase(ctx, v)
}

// adoptBase commits a base that Iggy has, but whose commit the journal has lost.
func (l *LossHandler) adoptBase(ctx context.Context, v loss.Verdict) error {
	// The same power failure may have cut the log's end off. ForgetStart forces a poll before the next append, and
	// RequireOffset makes that poll report a loss if the log ends before the cut.
	l.Bounds.RequireOffset(v.NextBase.Cut)
	defer l.Bounds.ForgetStart()
	if err := l.replaceBase(ctx, v.Compaction, v.NextBase); err != nil {
		return err
	}
	l.Partition.Log.Warn("the internal stream did not have the latest compacted records of a partition, as after a power failure; they are served from their copy",
		zap.Stringer("copy", v.NextBase.Name))
	return nil
}

// replaceBase commits a base that does not come from a rewrite, and drops the rest of the compaction state. Records
// that compaction had removed can then be visible again. The transaction index has forgotten which of them were
// aborted, so it is rebuilt from the log.
func (l *LossHandler) replaceBase(ctx context.Context, state *cleaner.State, next rewrite.Base) error {
	if err := l.Txns.StartOverAndSave(ctx); err != nil {
		return err
	}
	defer l.DropCachedRecords()
	return l.ReplaceCompaction(ctx, state, new(cleaner.State).WithBase(next))
}

// RecheckBase asks Iggy whether it still has the base, and makes the next CheckBase examine a refused partition again. A
// missing base is thus noticed even if no consumer reads it.
func (l *LossHandler) RecheckBase(ctx context.Context) {
	if b := l.Hidden.Base(); b.Exists() {
		_, _ = l.Bases.Describe(ctx, b.Name) // closes a missing base, which baseKnownSound then notices
	}
	l.baseCheck.expireRefusal()
}

// DamagedPage returns the page of the base that a reader has failed to read. A base is stored and read in pages of
// consecutive records. DamagedPage sends no request.
func (l *LossHandler) DamagedPage() (_ base.Damage, found bool) {
	return l.Bases.Damage(l.Hidden.Compaction.Load(), l.Bounds.Visible().Start)
}

// FindDamagedPages reads the page of DamagedPage again. If that still fails, it returns a finding with
// the consecutive unreadable pages around it.
func (l *LossHandler) FindDamagedPages(ctx context.Context) (found loss.Finding, _ error) {
	state := l.Hidden.Compaction.Load()
	damage, damaged := l.Bases.Damage(state, l.Bounds.Visible().Start)
	if !damaged {
		return found, nil
	}
	lost, err := damage.Measure(ctx)
	if !lost.Empty() {
		lost.Note = "the other compacted records were not checked"
		found = loss.Finding{Cause: loss.DamagedPage, Loss: lost, Compaction: state}
	}
	return found, err
}
