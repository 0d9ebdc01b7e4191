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

// This file is the only code that gives records up. Its entry point is Loss.Accept, which is called when an operator
// accepts a loss, or by Loss.Examine if iggy.accept_truncation is set. There is an accept function for each cause of a
// loss. Each takes a principal, which names whoever has consented, and which is logged.

// configured is the principal of the losses that iggy.accept_truncation accepts.
const configured = "iggy.accept_truncation"

var errOutdated = errors.New("the loss is another by now")

// Outdated reports whether an error of Accept means that the partition has changed since the finding was made. Nothing
// was given up then, and the caller has to examine the partition again.
func Outdated(err error) bool {
	return errors.Is(err, errOutdated) || errors.Is(err, stored.ErrTruncatedMeanwhile) || errors.Is(err, cleaner.ErrStale)
}

// Preview returns the offsets that Accept would give up for a finding, and changes nothing. They can be fewer than the
// finding's: if a log was truncated below the cut, Accept pads it, so that the base's records are kept. If Preview
// cannot find out about that, it returns the finding's whole loss.
func (r *Loss) Preview(ctx context.Context, found loss.Finding) backend.Loss {
	if to, _ := r.planPadding(ctx, found); to > 0 { // only the offsets after the padding would be lost
		return found.ContinuedAt(message.Mark{Position: to, Offset: int64(to)}, found.To).Loss
	}
	return found.Loss
}

// Accept gives up the records of a finding in the name of a principal, and returns what was given up.
// It refuses a finding that is Outdated.
func (r *Loss) Accept(ctx context.Context, found loss.Finding, principal string) (loss.Finding, error) {
	if found.Cause == loss.Truncated {
		return r.acceptTruncation(ctx, found, principal)
	}
	// Take the lock under which this kind of loss is examined: that of the base, or that of the holes.
	busy := r.base.busy
	if found.Cause == loss.Hole {
		busy = r.Measuring
	}
	if err := busy.Lock(ctx); err != nil {
		return found, err
	}
	defer busy.Unlock()
	switch found.Cause {
	case loss.Hole:
		return found, r.acceptHole(ctx, found, principal)
	case loss.DamagedPage: // a base is stored in pages, and only some are unreadable
		return found, r.acceptPage(ctx, found, principal)
	default: // the base is unusable, or offsets are missing between it and the log
		return found, r.acceptRefusedBase(ctx, found, principal)
	}
}

// acceptTruncation lets a truncated log continue at its present end. If it had reached offset 100 and now ends at 90,
// the next record gets offset 90.
func (r *Loss) acceptTruncation(ctx context.Context, found loss.Finding, principal string) (loss.Finding, error) {
	if err := r.Confirm(ctx); err != nil { // fails if the topic was deleted
		return found, err
	}
	// pauseAll keeps checkpoints and other truncations out.
	err := r.pauseAll(ctx, func() (err error) {
		// A finding that is not Empty names offsets, and an operator has consented to lose only those. So the loss must
		// still begin at the same position.
		if !found.Empty() && r.Bounds.Snapshot().Lineage.From != found.Shortfall.From {
			return errOutdated
		}
		found.Shortfall, err = r.record(found.Shortfall) // notes the loss in the lineage, joined with any earlier one
		if err != nil {
			return err
		}
		found, err = r.truncate(ctx, found, principal)
		return r.resume(ctx, found, err) // serves the partition again, or refuses it if err is set
	})
	return found, err
}

// truncate pads the log if that keeps records of the base. It then finds the offsets that are still lost (measure), and
// gives them up in the journal.
func (r *Loss) truncate(ctx context.Context, found loss.Finding, principal string) (_ loss.Finding, err error) {
	found.Shortfall, err = r.spareBase(ctx, found)
	if err != nil {
		return found, err
	}
	found, err = r.measure(ctx, found)
	if err != nil || found.Empty() {
		return found, err
	}
	return found, r.commitTruncation(ctx, found, principal)
}

// spareBase pads a log that now ends before the base's cut, so that the base's records are not given up with the lost
// ones. It returns the shortfall that is left.
func (r *Loss) spareBase(ctx context.Context, found loss.Finding) (loss.Shortfall, error) {
	left := found.Shortfall
	base := r.Hidden.Compacted.Load().Base()
	padTo, err := r.planPadding(ctx, found)
	if padTo > 0 {
		left, err = r.pad(ctx, left, padTo)
	}
	if left.From > found.Shortfall.From { // padding was added, and the loss now begins after it
		base.Cut = int64(left.From) // the padding has no records, so the log takes over from the base only here
		r.Hidden.Compacted.Store(r.Hidden.Compacted.Load().On(base))
		// truncate commits only if measure (tail.go) finds that the log had once reached a position beyond left.From.
		// The padding may have filled all lost positions, but the records that were there are still lost from the log.
		// To force the commit, claim that the log once had a message after the padding.
		r.Bounds.ObserveDurable(left.From + 1)
	}
	return left, err
}

// commitTruncation stores that the log ends after its surviving records.
func (r *Loss) commitTruncation(ctx context.Context, found loss.Finding, principal string) error {
	log := r.Partition.Log.With(zap.Int64("end", found.From), zap.Int64("had_reached", found.To))
	if principal == configured {
		log.Warn("a partition has lost records; their offsets are reused because iggy.accept_truncation is set")
	} else {
		log.Warn("a partition has lost records; their offsets are reused because an operator has accepted the loss", zap.String("principal", principal))
	}
	end := found.Surviving.Position // after the last surviving message
	// Memory has the highest end that the log has reached, and the end that the journal has stored. Lower both, so that
	// no later checkpoint brings the old end back.
	r.Bounds.Rewind(end)
	r.Checkpoint.SetSaved(end)
	meta, id := r.Partition.Meta, r.Partition.ID
	// New records will get the lost offsets, so nothing that is stored about those offsets may stay.
	hidden := r.Hidden.Truncate(found.Surviving, found.Shortfall.End) // skipped ranges, holes, fences and compaction
	transactions := r.Txns.LossChanges(found.Loss)
	tail := r.Checkpoint.TailChanges(logend.Tail{Mark: found.Surviving}) // the offset at the new end
	// The saved producers go too, because the batches that they remember for duplicate detection may be lost.
	producers := metastore.Deletions(meta, metastore.ProducerPrefix(id))
	// The journal has a position below which Iggy may delete segments. Lower it, so that the surviving records and the
	// new ones are kept.
	cleanup := metastore.CleanupChanges(meta, id, func(c *metastore.Cleanup) { c.Lower(min(end, r.Bounds.Snapshot().Start)) })
	lineage := r.Bounds.Snapshot().Lineage.Truncated(end)
	changes := slices.Concat(hidden, transactions, tail, producers, cleanup)
	changes = append(changes, r.Checkpoint.LineageChange(lineage), r.Checkpoint.EndChange(end))
	return meta.Commit(ctx, changes)
}

// acceptHole makes readers skip a hole, even if it becomes readable.
func (r *Loss) acceptHole(ctx context.Context, found loss.Finding, principal string) error {
	h, hidden := found.Hole, r.Hidden
	skipped := gaps.Range{First: h.First, Next: h.Next}
	return r.pauseAll(ctx, func() error {
		if current, _ := hidden.Holes.At(h.First); current != h { // the hole has changed, or is gone
			return errOutdated
		}
		h.Accepted = true
		// The journal must have the decision before any reader can pass the hole.
		changes := r.Txns.LossChanges(found.Loss)
		changes = append(changes,
			metastore.SetHoles(r.Partition.ID, hidden.Holes.With(h)),
			hidden.DiscardedChangeWith(skipped),
			r.Checkpoint.EndChange(max(r.Bounds.KnownEnd(), h.Next)),
		)
		if err := r.Partition.Meta.Commit(ctx, changes); err != nil {
			return err
		}
		r.Txns.PassLoss() // the transaction index was stuck at the hole, and may now continue after it
		r.Bounds.ConfirmEnd(h.Next)
		hidden.Gaps.Discard(r.Bounds.Snapshot().Start, skipped)
		hidden.Holes.Put(h)
		r.Partition.Log.Warn("consumers skip records that Iggy cannot read, because an operator has accepted their loss",
			zap.String("offsets", h.Offsets()), zap.String("principal", principal))
		r.Watchers.Wake()
		return nil
	})
}

// acceptRefusedBase calls acceptBase, unless the finding is no longer the one for which CheckBase refuses the
// partition.
func (r *Loss) acceptRefusedBase(ctx context.Context, found loss.Finding, principal string) error {
	// The finding is current if CheckBase's latest refusal is for the same offsets, and if the compaction state is
	// still found.State, in which the loss was found.
	last := r.base.refusal.Load()
	if last == nil || last.Finding.Loss != found.Loss || r.Hidden.Compacted.Load() != found.State {
		return errOutdated
	}
	defer r.base.expire() // the next CheckBase examines the partition again
	return part.NotSent(r.acceptBase(ctx, found, principal))
}

// acceptBase replaces the partition's base with found.Next, which package loss has proposed as the base to continue
// with. If the present base is unusable, acceptBase prefers a new one from those of its records that can still be read.
func (r *Loss) acceptBase(ctx context.Context, found loss.Finding, principal string) error {
	damaged := found.State.Base()
	if found.Cause == loss.UnusableBase && damaged.Exists() {
		salvaged, err := r.Bases.Salvage(ctx, damaged)
		if err == nil {
			found.Next = salvaged
		} else if !errors.Is(err, base.ErrUnusable) {
			return err
		}
	}
	if err := r.replaceBase(ctx, found.State, found.Next); err != nil {
		return err
	}
	r.warnOfSkipping(found, principal, zap.Int64("compacted_records_left", found.Next.Records))
	return nil
}

// acceptPage makes readers skip the offsets of consecutive damaged pages of the base.
func (r *Loss) acceptPage(ctx context.Context, found loss.Finding, principal string) error {
	next, err := found.State.Hiding(found.From, found.To) // the compaction state with these offsets removed
	if err != nil {
		return part.NotSent(err)
	}
	if err := r.SaveState(ctx, found.State, next); err != nil {
		return part.NotSent(err)
	}
	r.warnOfSkipping(found, principal, zap.Skip())
	return nil
}

func (r *Loss) warnOfSkipping(found loss.Finding, principal string, more zap.Field) {
	r.Partition.Log.Warn("consumers skip compacted records that are lost, because an operator has accepted that",
		zap.Int64("first", found.From), zap.Int64("last", found.To-1), more, zap.String("principal", principal))
}
