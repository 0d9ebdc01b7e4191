package recovery

import (
	"context"
	"errors"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file is the only code that gives records up. Its entry point is LossHandler.Accept, which is called when an
// operator accepts a loss, or by LossHandler.Examine if iggy.accept_truncation is set. There is an accept function for
// each cause of a loss. Each takes a principal, which names whoever has consented, and which is logged.

// settingAsPrincipal is the principal of the losses that iggy.accept_truncation accepts.
const settingAsPrincipal = "iggy.accept_truncation"

var errFindingOutdated = errors.New("the loss is another by now")

// IsFindingOutdated reports whether an error of Accept means that the partition has changed since the finding was made.
// Nothing was given up then, and the caller has to examine the partition again.
func IsFindingOutdated(err error) bool {
	return errors.Is(err, errFindingOutdated) || errors.Is(err, stored.ErrTruncatedMeanwhile) || errors.Is(err, cleaner.ErrStale)
}

// Preview returns the offsets that Accept would give up for a finding, and changes nothing. They can be fewer than the
// finding's: if a log was truncated below the cut, Accept pads it, so that the base's records are kept. If Preview
// cannot find out about that, it returns the finding's whole loss.
func (l *LossHandler) Preview(ctx context.Context, found loss.Finding) backend.Loss {
	if to, _ := l.planPadding(ctx, found); to > 0 { // only the offsets after the padding would be lost
		return found.ContinuedAt(message.Mark{Position: to, Offset: int64(to)}, found.To).Loss
	}
	return found.Loss
}

// Accept gives up the records of a finding in the name of a principal, and returns what was given up.
// It fails if the finding is outdated; see IsFindingOutdated.
func (l *LossHandler) Accept(ctx context.Context, found loss.Finding, principal string) (loss.Finding, error) {
	if found.Cause == loss.Truncated {
		return l.acceptTruncation(ctx, found, principal)
	}
	// Take the lock under which this kind of loss is examined: that of the base, or that of the holes.
	busy := l.baseCheck.lock
	if found.Cause == loss.Hole {
		busy = l.HolesLock
	}
	if err := busy.Lock(ctx); err != nil {
		return found, err
	}
	defer busy.Unlock()
	switch found.Cause {
	case loss.Hole:
		return found, l.acceptHole(ctx, found, principal)
	case loss.DamagedPage: // a base is stored in pages, and only some are unreadable
		return found, l.acceptPage(ctx, found, principal)
	default: // the base is unusable, or offsets are missing between it and the log
		return found, l.acceptRefusedBase(ctx, found, principal)
	}
}

// acceptTruncation lets a truncated log continue at its present end. If it had reached offset 100 and now ends at 90,
// the next record gets offset 90.
func (l *LossHandler) acceptTruncation(ctx context.Context, found loss.Finding, principal string) (loss.Finding, error) {
	if err := l.CheckTopicExists(ctx); err != nil {
		return found, err
	}
	err := l.withAllLocks(ctx, func() (err error) {
		// A finding that is not Empty names offsets, and an operator has consented to lose only those. So the loss must
		// still begin at the same position.
		if !found.Empty() && l.Bounds.Snapshot().Lineage.FirstLost != found.Shortfall.FirstLost {
			return errFindingOutdated
		}
		found.Shortfall, err = l.recordShortfall(found.Shortfall) // joins it with any earlier loss
		if err != nil {
			return err
		}
		found, err = l.truncate(ctx, found, principal)
		return l.continueOrRefuse(ctx, found, err)
	})
	return found, err
}

// truncate pads the log if that keeps records of the base. It then finds the offsets that are still lost, and
// gives them up in the journal.
func (l *LossHandler) truncate(ctx context.Context, found loss.Finding, principal string) (_ loss.Finding, err error) {
	found.Shortfall, err = l.padToKeepBase(ctx, found)
	if err != nil {
		return found, err
	}
	found, err = l.findLostOffsets(ctx, found)
	if err != nil || found.Empty() {
		return found, err
	}
	return found, l.commitTruncation(ctx, found, principal)
}

// padToKeepBase pads a log that now ends before the base's cut, so that the base's records are not given up with the
// lost ones. It returns the shortfall that is left.
func (l *LossHandler) padToKeepBase(ctx context.Context, found loss.Finding) (loss.Shortfall, error) {
	left := found.Shortfall
	base := l.Hidden.Base()
	padTo, err := l.planPadding(ctx, found)
	if padTo > 0 {
		left, err = l.pad(ctx, left, padTo)
	}
	if left.FirstLost > found.Shortfall.FirstLost { // padding was added, and the loss now begins after it
		base.Cut = int64(left.FirstLost) // the padding has no records, so the log takes over from the base only here
		l.Hidden.Compaction.Store(l.Hidden.Compaction.Load().WithBase(base))
		// truncate commits only if findLostOffsets (tail.go) finds that the log had once reached a position beyond
		// left.FirstLost. The padding may have filled all lost positions, but the records that were there are still
		// lost from the log. To force the commit, claim that the log once had a message after the padding.
		l.Bounds.ObserveDurable(left.FirstLost + 1)
	}
	return left, err
}

// commitTruncation stores that the log ends after its surviving records.
func (l *LossHandler) commitTruncation(ctx context.Context, found loss.Finding, principal string) error {
	log := l.Partition.Log.With(zap.Int64("end", found.From), zap.Int64("had_reached", found.To))
	if principal == settingAsPrincipal {
		log.Warn("a partition has lost records; their offsets are reused because iggy.accept_truncation is set")
	} else {
		log.Warn("a partition has lost records; their offsets are reused because an operator has accepted the loss", zap.String("principal", principal))
	}
	end := found.SurvivingEnd.Position
	// Memory has the highest end that the log has reached, and the end that the journal has stored. Lower both, so that
	// no later checkpoint brings the old end back.
	l.Bounds.Rewind(end)
	l.Checkpoint.SetSaved(end)
	meta, id := l.Partition.Journal, l.Partition.ID
	// New records will get the lost offsets, so nothing that is stored about those offsets may stay.
	hidden := l.Hidden.Truncate(found.SurvivingEnd, found.Shortfall.LogEnd) // skipped ranges, holes, fences and compaction
	transactions := l.Txns.LossChanges(found.Loss)
	tail := l.Checkpoint.TailChanges(logend.Tail{Mark: found.SurvivingEnd}) // the offset at the new end
	// The saved producers go too, because the batches that they remember for duplicate detection may be lost.
	producers := metastore.Deletions(meta, metastore.ProducerPrefix(id))
	// The journal has a position below which Iggy may delete segments. Lower it, so that the surviving records and the
	// new ones are kept.
	cleanup := metastore.CleanupChanges(meta, id, func(c *metastore.Cleanup) { c.Lower(min(end, l.Bounds.Snapshot().Start)) })
	lineage := l.Bounds.Snapshot().Lineage.Truncated(end)
	changes := slices.Concat(hidden, transactions, tail, producers, cleanup)
	changes = append(changes, l.Checkpoint.LineageChange(lineage), l.Checkpoint.EndChange(end))
	return meta.Commit(ctx, changes)
}

// acceptHole makes readers skip a hole, even if it becomes readable.
func (l *LossHandler) acceptHole(ctx context.Context, found loss.Finding, principal string) error {
	h, hidden := found.Hole, l.Hidden
	skipped := gaps.Range{First: h.First, Next: h.Next}
	return l.withAllLocks(ctx, func() error {
		if current, _ := hidden.Holes.At(h.First); current != h { // the hole has changed, or is gone
			return errFindingOutdated
		}
		h.Accepted = true
		// The journal must have the decision before any reader can pass the hole.
		changes := l.Txns.LossChanges(found.Loss)
		changes = append(changes,
			metastore.SetHoles(l.Partition.ID, hidden.Holes.With(h)),
			hidden.DiscardedChangeWith(skipped),
			l.Checkpoint.EndChange(max(l.Bounds.HighestEnd(), h.Next)),
		)
		if err := l.Partition.Journal.Commit(ctx, changes); err != nil {
			return err
		}
		l.Txns.ReloadLosses() // the transaction index was stuck at the hole, and may now continue after it
		l.Bounds.ConfirmEnd(h.Next)
		hidden.Gaps.Discard(l.Bounds.Snapshot().Start, skipped)
		hidden.Holes.Put(h)
		l.Partition.Log.Warn("consumers skip records that Iggy cannot read, because an operator has accepted their loss",
			zap.String("offsets", h.Offsets()), zap.String("principal", principal))
		l.Watchers.Wake()
		return nil
	})
}

// acceptRefusedBase calls acceptBase, unless the finding is no longer the one for which CheckBase refuses the
// partition.
func (l *LossHandler) acceptRefusedBase(ctx context.Context, found loss.Finding, principal string) error {
	// The finding is current if CheckBase's latest refusal is for the same offsets, and if the compaction state is
	// still the one in which the loss was found.
	last := l.baseCheck.refusal.Load()
	if last == nil || last.Finding.Loss != found.Loss || l.Hidden.Compaction.Load() != found.Compaction {
		return errFindingOutdated
	}
	defer l.baseCheck.expireRefusal()
	return part.TranslateUnsent(l.acceptBase(ctx, found, principal))
}

// acceptBase replaces the partition's base with found.NextBase, which package loss has proposed as the base to continue
// with. If the present base is unusable, acceptBase prefers a new one from those of its records that can still be read.
func (l *LossHandler) acceptBase(ctx context.Context, found loss.Finding, principal string) error {
	damaged := found.Compaction.Base()
	if found.Cause == loss.UnusableBase && damaged.Exists() {
		salvaged, err := l.Bases.Salvage(ctx, damaged)
		if err == nil {
			found.NextBase = salvaged
		} else if !errors.Is(err, base.ErrUnusable) {
			return err
		}
	}
	if err := l.replaceBase(ctx, found.Compaction, found.NextBase); err != nil {
		return err
	}
	l.warnOfSkipping(found, principal, zap.Int64("compacted_records_left", found.NextBase.Records))
	return nil
}

// acceptPage makes readers skip the offsets of consecutive damaged pages of the base.
func (l *LossHandler) acceptPage(ctx context.Context, found loss.Finding, principal string) error {
	next, err := found.Compaction.WithHidden(found.From, found.To)
	if err != nil {
		return part.TranslateUnsent(err)
	}
	if err := l.ReplaceCompaction(ctx, found.Compaction, next); err != nil {
		return part.TranslateUnsent(err)
	}
	l.warnOfSkipping(found, principal, zap.Skip())
	return nil
}

func (l *LossHandler) warnOfSkipping(found loss.Finding, principal string, more zap.Field) {
	l.Partition.Log.Warn("consumers skip compacted records that are lost, because an operator has accepted that",
		zap.Int64("first", found.From), zap.Int64("last", found.To-1), more, zap.String("principal", principal))
}
