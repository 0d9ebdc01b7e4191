package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// HandleTruncation handles a log that lacks records that it has had. It acts once, however many
// polls have seen that. Unless the loss is accepted, it returns a backend.ErrStorage, which every
// use of the partition then gets.
func (r *Loss) HandleTruncation(ctx context.Context, before bounds.PollStart, s stored.Shortfall) error {
	if !r.AcceptTruncation && consentFor(ctx, r.Partition.ID) == nil {
		return r.pausePartition(func() error {
			if err := r.checkCurrent(before); err != nil {
				return err
			}
			defer r.saveLoss(ctx)
			return r.truncate(ctx, before, s)
		})
	}
	if err := r.Confirm(ctx); err != nil {
		return err
	}
	return r.pauseAll(ctx, func() error {
		if err := r.checkCurrent(before); err != nil {
			return err
		}
		return r.truncate(ctx, before, s)
	})
}

// checkCurrent returns why a poll says nothing about the log as it is now, or nil.
func (r *Loss) checkCurrent(before bounds.PollStart) error {
	if r.Bounds.TruncationCount() != before.Truncations || before.Lineage.Lost && !r.Bounds.Lineage().Lost {
		return stored.ErrTruncatedMeanwhile
	}
	return r.Partition.NotServed() // the poll may have reached a new topic of the same name
}

// truncate accepts a loss, or refuses the partition.
func (r *Loss) truncate(ctx context.Context, before bounds.PollStart, s stored.Shortfall) error {
	r.Checkpoint.Observe(before.Floor)
	if s.From < r.Bounds.KnownEnd() {
		if s.PartlyRestored {
			r.Bounds.MarkPartlyRestored(before.Lineage, s.From)
		}
		s.From = r.Bounds.MarkLost(s.From, s.Noticed)
	}
	var at message.Mark
	s, err := r.padToCut(ctx, s)
	if err == nil {
		at, err = r.Format.Surviving(ctx, s.From)
	}
	if err == nil {
		err = r.CheckLoss(ctx, at, s.End)
	}
	if err == nil {
		err = r.fenceReaders(ctx, s.From)
	}
	if err != nil {
		if r.Bounds.ObserveLoss(err) {
			r.forget()
			r.Partition.Log.Error("a partition is not served", zap.Error(err))
		}
		return err
	}
	r.Txns.Truncate(at)
	r.forget()
	if s.From < s.End {
		return stored.ErrTruncatedMeanwhile // the next poll finds the new messages
	}
	return nil
}

// padToCut limits a loss that is about to be accepted to the offsets that the base does not have.
func (r *Loss) padToCut(ctx context.Context, s stored.Shortfall) (stored.Shortfall, error) {
	base := r.Hidden.Compacted.Load().Base()
	if !r.pads() || base.Cut == 0 || !r.AcceptTruncation && !HasConsent(ctx, r.Partition.ID) {
		return s, nil
	}
	padded, err := r.padShortfall(ctx, s, base.Cut)
	if padded.From > s.From {
		base.Cut = int64(padded.From) // the log may have no earlier message
		r.Hidden.Compacted.Store(r.Hidden.Compacted.Load().On(base))
		r.Checkpoint.Observe(padded.From + 1) // so CheckLoss still finds a loss, and stores its end
	}
	return padded, err
}

func (r *Loss) forget() {
	r.ForgetRecords()
	r.Partition.Invalidate()
}

// saveLoss stores a loss that the journal lacks; truncating is held. After an error, the next poll
// or checkpoint tries again.
func (r *Loss) saveLoss(ctx context.Context) {
	if r.Checkpoint.UnsavedLineage() == nil {
		return
	}
	ctx, cancel := r.Partition.Meta.WithTimeout(ctx)
	defer cancel()
	_ = r.Checkpoints.Exclusively(ctx, func() error {
		end := r.Bounds.KnownEnd()
		return r.Partition.Meta.Commit(ctx, append(slices.Concat(r.Checkpoint.UnsavedLineage(), r.Checkpoint.UnsavedTail(end)), r.Checkpoint.EndChange(end)))
	})
}

// HandleRestoration ends the refusal of a log whose lost records are back. It returns
// stored.ErrTruncatedMeanwhile, so that the caller polls again.
func (r *Loss) HandleRestoration(ctx context.Context, before bounds.PollStart) error {
	return r.pauseAll(ctx, func() error {
		if known := r.Bounds.Lineage(); known == before.Lineage {
			if err := r.Partition.Meta.CommitInTime(ctx, r.Checkpoint.LineageChange(known.Restored())); err != nil {
				return part.NotSent(err)
			}
			r.Bounds.MarkRestored()
			r.Partition.Log.Info("a partition is served again, because its records are back")
		}
		return stored.ErrTruncatedMeanwhile
	})
}

// CheckLoss compares what is left of a log, up to a mark, with its known end. If records are missing,
// it either returns a backend.ErrStorage or accepts and stores their loss. length includes the
// messages that have been written since.
func (r *Loss) CheckLoss(ctx context.Context, at message.Mark, length message.Position) error {
	end := at.Position
	if end >= r.Bounds.KnownEnd() {
		return nil
	}
	// Nothing may tell how many records the last lost messages had.
	loss := backend.Loss{From: at.Offset, To: max(r.Bounds.KnownEndOffset(), at.Offset+1)}
	fields := []zap.Field{zap.Int64("end", loss.From), zap.Int64("had_reached", loss.To)}
	switch consent := consentFor(ctx, r.Partition.ID); {
	case consent != nil:
		consent.usedFor = loss
		r.Partition.Log.Warn("a partition has lost records; their offsets are reused because an operator has accepted the loss",
			append(fields, zap.String("principal", consent.principal))...)
	case r.AcceptTruncation:
		r.Partition.Log.Warn("a partition has lost records; their offsets are reused because iggy.accept_truncation is set", fields...)
	default:
		return r.refusal(loss, end, length)
	}
	r.Checkpoint.Rewind(end)
	r.Checkpoint.MarkSaved(end)
	// Nothing that hides offsets may apply to the records that will get them.
	changes := slices.Concat(r.Hidden.Truncate(at, length), r.Txns.LossChanges(loss), r.Checkpoint.TailChanges(at),
		metastore.Deletions(r.Partition.Meta, metastore.ProducerPrefix(r.Partition.ID)),
		// A past request to delete segments still applies, and the records that are left are shown again.
		metastore.CleanupChanges(r.Partition.Meta, r.Partition.ID, func(c *metastore.Cleanup) { c.Keep = min(c.Keep, end, r.Bounds.Stored().Start) }))
	return r.Partition.Meta.Commit(ctx, append(changes, r.Checkpoint.LineageChange(r.Bounds.Lineage().Truncated(end)), r.Checkpoint.EndChange(end)))
}

// consent is an operator's permission to accept one loss of one partition. It travels in the
// context of AcceptLoss, so no other caller's poll can use it, and it ends with that call.
type consent struct {
	principal string
	usedFor   backend.Loss
}

type consentKey struct{ backend.Partition }

// WithConsent returns a context in which a poll accepts one loss of a partition, and where it
// stores that loss.
func WithConsent(ctx context.Context, id backend.Partition, principal string) (context.Context, *backend.Loss) {
	given := &consent{principal: principal}
	return context.WithValue(ctx, consentKey{id}, given), &given.usedFor
}

// consentFor returns the unused consent that ctx carries for a partition, or nil.
func consentFor(ctx context.Context, id backend.Partition) *consent {
	if c, ok := ctx.Value(consentKey{id}).(*consent); ok && c.usedFor.Empty() {
		return c
	}
	return nil
}

// HasConsent reports whether ctx carries unused consent for a partition.
func HasConsent(ctx context.Context, id backend.Partition) bool { return consentFor(ctx, id) != nil }

// fenceReaders raises the topic's epoch if clients may have seen offsets at or after end,
// which a truncation is about to give to other records. It runs within pauseAll.
func (r *Loss) fenceReaders(ctx context.Context, end message.Position) error {
	if r.Bounds.Stored().End <= end {
		return nil
	}
	return r.RaiseEpoch(ctx)
}

// A native client can remove a topic's last partitions and add them again. The topic keeps its
// id, and a new log may soon be longer than the old one. If the server has incarnations, they
// tell the two apart even without a bounds.Lineage. Both are stored with a fence or a log end offset.

// HandleRecreation treats a recreated partition as one that has lost all its records. After nil,
// the caller polls again.
func (r *Loss) HandleRecreation(ctx context.Context, before bounds.PollStart, recreated *driver.Recreated) error {
	r.recreating.Lock()
	defer r.recreating.Unlock()
	if r.Incarnations.Incarnation(r.Partition.At, r.Partition.Index) == recreated.Incarnation {
		return nil // another poll has handled it
	}
	switch err := r.HandleTruncation(ctx, before, stored.Shortfall{}); {
	case err != nil && !errors.Is(err, stored.ErrTruncatedMeanwhile):
		return fmt.Errorf("%w: %w", recreated, err)
	case err == nil:
		return r.switchIncarnation(ctx, recreated.Incarnation)
	}
	return nil
}

// switchIncarnation stores an incarnation before the driver may use it. After an error, the next
// poll finds the partition recreated again. The locks keep a fence or a checkpoint from storing
// the former incarnation afterwards.
func (r *Loss) switchIncarnation(ctx context.Context, incarnation uint64) error {
	return r.pauseAll(ctx, func() error {
		if err := r.Partition.Meta.Commit(ctx, []journal.Change{r.incarnationChange(incarnation)}); err != nil {
			return part.NotSent(err)
		}
		r.Incarnations.SetIncarnation(r.Partition.At, r.Partition.Index, incarnation)
		return nil
	})
}

func (r *Loss) storedIncarnation() uint64 {
	return uint64(r.Partition.StoredNumber(metastore.KeyIncarnation, "incarnation"))
}

func (r *Loss) incarnationChange(incarnation uint64) journal.Change {
	return metastore.SetNumber(r.Partition.Key(metastore.KeyIncarnation), int64(incarnation))
}

// UnsavedIdentity returns the changes that let later leaders recognize the log, unless the journal
// has them. It is called within BetweenTruncations or Checkpoints.Exclusively.
func (r *Loss) UnsavedIdentity() []journal.Change {
	changes := r.Checkpoint.UnsavedLineage()
	if current := r.Incarnations.Incarnation(r.Partition.At, r.Partition.Index); current != 0 && r.storedIncarnation() == 0 {
		changes = append(changes, r.incarnationChange(current))
	}
	return changes
}

func (r *Loss) refusal(lost backend.Loss, from, end message.Position) error {
	return loss.Finding{Cause: loss.Truncated, Loss: lost, Refused: true, Shortfall: loss.Shortfall{From: from, End: end}}.Refusal(r.Partition)
}

func (r *Loss) padShortfall(ctx context.Context, s stored.Shortfall, cut int64) (stored.Shortfall, error) {
	left := loss.Shortfall{From: s.From, End: s.End, Cut: cut}
	to, err := r.planPadding(ctx, loss.Finding{Cause: loss.Truncated, Shortfall: left})
	if _, recreated := errors.AsType[*driver.Recreated](err); recreated {
		return s, nil
	} else if to > 0 {
		left, err = r.pad(ctx, left, to)
	}
	return stored.Shortfall{From: left.From, End: left.End}, err
}
