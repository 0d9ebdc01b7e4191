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

// This file is the only code that gives records up.

// configured is the principal of the losses that iggy.accept_truncation accepts.
const configured = "iggy.accept_truncation"

var errOutdated = errors.New("the loss is another by now")

// Outdated reports whether an error says that a finding is no longer current. Nothing is given up then.
func Outdated(err error) bool {
	return errors.Is(err, errOutdated) || errors.Is(err, stored.ErrTruncatedMeanwhile) || errors.Is(err, cleaner.ErrStale)
}

// Preview returns the loss that accepting a finding would report. In doubt, that is the whole loss.
func (r *Loss) Preview(ctx context.Context, found loss.Finding) backend.Loss {
	if to, _ := r.planPadding(ctx, found); to > 0 {
		return found.ContinuedAt(message.Mark{Position: to, Offset: int64(to)}, found.To).Loss
	}
	return found.Loss
}

// Accept gives up the records of a finding in the name of a principal, and returns what was given up.
// It refuses a finding that is Outdated.
func (r *Loss) Accept(ctx context.Context, found loss.Finding, principal string) (loss.Finding, error) {
	busy, accept := r.base.busy, r.acceptRefusedBase
	switch found.Cause {
	case loss.Truncated:
		return r.acceptTruncation(ctx, found, principal)
	case loss.Hole:
		busy, accept = r.Measuring, r.acceptHole
	case loss.DamagedPage:
		accept = r.acceptPage
	}
	if err := busy.Lock(ctx); err != nil {
		return found, err
	}
	defer busy.Unlock()
	return found, accept(ctx, found, principal)
}

// acceptTruncation lets a log continue where it ends, so that other records get the lost offsets.
func (r *Loss) acceptTruncation(ctx context.Context, found loss.Finding, principal string) (loss.Finding, error) {
	if err := r.Confirm(ctx); err != nil {
		return found, err
	}
	err := r.pauseAll(ctx, func() (err error) {
		// A finding with offsets has been shown to somebody, whose consent covers no others.
		if !found.Empty() && r.Bounds.Snapshot().Lineage.From != found.Shortfall.From {
			return errOutdated
		}
		if found.Shortfall, err = r.record(found.Shortfall); err != nil {
			return err
		}
		if found.Shortfall, err = r.spareBase(ctx, found); err == nil {
			found, err = r.measure(ctx, found)
		}
		if err == nil && !found.Empty() {
			err = r.commitTruncation(ctx, found, principal)
		}
		return r.resume(ctx, found, err)
	})
	return found, err
}

// spareBase limits a truncation to the offsets that the base does not have, if padding can do that.
func (r *Loss) spareBase(ctx context.Context, found loss.Finding) (loss.Shortfall, error) {
	s, base := found.Shortfall, r.Hidden.Compacted.Load().Base()
	to, err := r.planPadding(ctx, found)
	if to > 0 {
		s, err = r.pad(ctx, s, to)
	}
	if s.From > found.Shortfall.From {
		base.Cut = int64(s.From) // the log may have no earlier message
		r.Hidden.Compacted.Store(r.Hidden.Compacted.Load().On(base))
		r.Bounds.ObserveDurable(s.From + 1) // so measure still finds a loss, and its end is stored
	}
	return s, err
}

func (r *Loss) commitTruncation(ctx context.Context, found loss.Finding, principal string) error {
	log := r.Partition.Log.With(zap.Int64("end", found.From), zap.Int64("had_reached", found.To))
	if principal == configured {
		log.Warn("a partition has lost records; their offsets are reused because iggy.accept_truncation is set")
	} else {
		log.Warn("a partition has lost records; their offsets are reused because an operator has accepted the loss", zap.String("principal", principal))
	}
	at, end := found.Surviving, found.Surviving.Position
	r.Bounds.Rewind(end)
	r.Checkpoint.SetSaved(end)
	// Nothing that hides offsets may apply to the records that will get them.
	changes := slices.Concat(r.Hidden.Truncate(at, found.Shortfall.End), r.Txns.LossChanges(found.Loss), r.Checkpoint.TailChanges(logend.Tail{Mark: at}),
		metastore.Deletions(r.Partition.Meta, metastore.ProducerPrefix(r.Partition.ID)),
		// A past request to delete segments still applies, and the records that are left are shown again.
		metastore.CleanupChanges(r.Partition.Meta, r.Partition.ID, func(c *metastore.Cleanup) { c.Lower(min(end, r.Bounds.Snapshot().Start)) }))
	return r.Partition.Meta.Commit(ctx, append(changes, r.Checkpoint.LineageChange(r.Bounds.Snapshot().Lineage.Truncated(end)), r.Checkpoint.EndChange(end)))
}

// acceptHole makes readers skip a hole, even if it becomes readable.
func (r *Loss) acceptHole(ctx context.Context, found loss.Finding, principal string) error {
	h, hidden, skipped := found.Hole, r.Hidden, gaps.Range{First: found.Hole.First, Next: found.Hole.Next}
	return r.pauseAll(ctx, func() error {
		if current, _ := hidden.Holes.At(h.First); current != h {
			return errOutdated
		}
		h.Accepted = true
		// Whatever lets readers pass the hole has to be stored first.
		changes := append(r.Txns.LossChanges(found.Loss), metastore.SetHoles(r.Partition.ID, hidden.Holes.With(h)),
			hidden.DiscardedChangeWith(skipped), r.Checkpoint.EndChange(max(r.Bounds.KnownEnd(), h.Next)))
		if err := r.Partition.Meta.Commit(ctx, changes); err != nil {
			return err
		}
		r.Txns.PassLoss()
		r.Bounds.ConfirmEnd(h.Next)
		hidden.Gaps.Discard(r.Bounds.Snapshot().Start, skipped)
		hidden.Holes.Put(h)
		r.Partition.Log.Warn("consumers skip records that Iggy cannot read, because an operator has accepted their loss",
			zap.String("offsets", h.Offsets()), zap.String("principal", principal))
		r.Watchers.Wake()
		return nil
	})
}

// acceptRefusedBase is acceptBase for the finding of an earlier check.
func (r *Loss) acceptRefusedBase(ctx context.Context, found loss.Finding, principal string) error {
	if last := r.base.refusal.Load(); last == nil || last.Finding.Loss != found.Loss || r.Hidden.Compacted.Load() != found.State {
		return errOutdated
	}
	defer r.base.expire()
	return part.NotSent(r.acceptBase(ctx, found, principal))
}

// acceptBase continues with another base, which has whatever can be salvaged from an unusable one.
func (r *Loss) acceptBase(ctx context.Context, found loss.Finding, principal string) error {
	if damaged := found.State.Base(); found.Cause == loss.UnusableBase && damaged.Exists() {
		if salvaged, err := r.Bases.Salvage(ctx, damaged); err == nil {
			found.Next = salvaged
		} else if !errors.Is(err, base.ErrUnusable) {
			return err
		}
	}
	err := r.replaceBase(ctx, found.State, found.Next)
	if err == nil {
		r.warnOfSkipping(found, principal, zap.Int64("compacted_records_left", found.Next.Records))
	}
	return err
}

// acceptPage hides the offsets of a run of damaged pages.
func (r *Loss) acceptPage(ctx context.Context, found loss.Finding, principal string) error {
	next, err := found.State.Hiding(found.From, found.To)
	if err == nil {
		err = r.SaveState(ctx, found.State, next)
	}
	if err == nil {
		r.warnOfSkipping(found, principal, zap.Skip())
	}
	return part.NotSent(err)
}

func (r *Loss) warnOfSkipping(found loss.Finding, principal string, more zap.Field) {
	r.Partition.Log.Warn("consumers skip compacted records that are lost, because an operator has accepted that",
		zap.Int64("first", found.From), zap.Int64("last", found.To-1), more, zap.String("principal", principal))
}
