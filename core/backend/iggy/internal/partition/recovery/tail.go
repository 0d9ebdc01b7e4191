package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// This file handles a log that has lost its end, as after a power failure of the server. Package stored calls Examine
// when a poll does not fit what the gateway knows, for example if the log ends at 90 although it had reached 100. A
// Sender calls it when a send gets a position that was already used.
//
// If package loss confirms the truncation, it is handled in three steps. record notes it in memory, measure finds the
// lost Kafka offsets, and resume refuses the partition or lets it continue. accept.go uses the same steps when the loss
// is given up. restore ends a refusal if the records come back.

// Examine handles a response that may show a truncated log. If many responses show the same loss, it acts only once.
// Unless iggy.accept_truncation is set, it refuses the partition and returns a loss.Refusal. Throughout this file, the
// error stored.ErrTruncatedMeanwhile means that the response is outdated, and that the caller has to poll again.
func (r *Loss) Examine(ctx context.Context, seen loss.Facts) error {
	v, err := r.diagnose(ctx, seen)
	switch {
	case err != nil || v.Step == loss.Serve: // Serve: nothing is lost
		return err
	case v.Step == loss.Restore: // the records of an earlier loss are back
		return r.restore(ctx, v.Shortfall.Before)
	case !r.AcceptTruncation:
		return r.refuse(ctx, v.Finding)
	}
	accepted, err := r.Accept(ctx, v.Finding, configured) // in the name of that setting, instead of an operator
	// If the log ends beyond the first lost position, it has got new messages since the loss.
	if err == nil && accepted.Shortfall.From < accepted.Shortfall.End {
		return stored.ErrTruncatedMeanwhile // the next poll finds the new messages
	}
	return err
}

// refuse stops serving a truncated log, and stores its loss in the journal.
func (r *Loss) refuse(ctx context.Context, found loss.Finding) error {
	return r.pausePartition(func() (err error) { // holds r.truncating
		found.Shortfall, err = r.record(found.Shortfall)
		if err != nil {
			return err
		}
		defer r.saveLoss(ctx)
		found, err = r.measure(ctx, found)
		// A log that was recreated may have had nothing to lose, and then continues.
		if err == nil && !found.Empty() {
			err = found.Refusal(r.Partition)
		}
		return r.resume(ctx, found, err)
	})
}

// record notes a shortfall in the log's lineage, so that the loss is remembered even if the log grows again. It returns
// the shortfall, extended by any earlier loss. It fails with stored.ErrTruncatedMeanwhile if the log has been truncated
// or restored since the request that showed the shortfall. The caller holds r.truncating.
func (r *Loss) record(s loss.Shortfall) (loss.Shortfall, error) {
	// s.Before is what was known about the log when that request began, so then and now can be compared.
	then, now := s.Before.Lineage, r.Bounds.Snapshot()
	restored := then.Lost && !now.Lineage.Lost
	if now.Truncations != s.Before.Truncations || restored {
		return s, stored.ErrTruncatedMeanwhile
	}
	if err := r.Partition.NotServed(); err != nil { // the poll may have reached a new topic of the same name
		return s, err
	}
	// KnownEnd is the highest end that the log is known to have had, and ObserveDurable raises it to the floor. If it
	// is beyond s.From, the log once had a message there. Otherwise nothing is known to be lost, and nothing is noted.
	r.Bounds.ObserveDurable(s.Before.Floor)
	if s.From < r.Bounds.KnownEnd() {
		if s.PartlyRestored { // an earlier loss began before s.From, and those records are back
			r.Bounds.RestoreUpTo(then, s.From)
		}
		// RecordLoss returns where all losses so far begin. s.Noticed is the time at which this one was first seen.
		s.From = r.Bounds.RecordLoss(s.From, s.Noticed)
	}
	// From here on, s.Before.Lineage is no longer the lineage before the request, but the one that includes this loss.
	s.Before.Lineage = r.Bounds.Snapshot().Lineage
	s.Cut = r.Hidden.Compacted.Load().Base().Cut // planPadding needs it, to keep the base's records
	return s, nil
}

// measure translates the positions that a truncated log has lost into Kafka offsets, and returns the finding with them.
// If the log has all the records that the gateway knows of, the returned finding is Empty.
func (r *Loss) measure(ctx context.Context, found loss.Finding) (loss.Finding, error) {
	at, err := r.Format.Surviving(ctx, found.Shortfall.From) // the mark after the last surviving message
	end, offset := r.Bounds.Reached()                        // the highest position and offset that the log has had
	if err != nil || at.Position >= end {
		return loss.Finding{Shortfall: found.Shortfall, Surviving: at}, err
	}
	return found.ContinuedAt(at, offset), nil // the lost offsets are those from at.Offset up to offset
}

// resume ends the handling of a truncated log. If err is nil, the log continues after its surviving
// records. Otherwise the partition is refused with err.
func (r *Loss) resume(ctx context.Context, found loss.Finding, err error) error {
	// If the end known so far is beyond the first lost position, clients may have seen offsets that other records
	// will get. A new leader epoch lets them detect that.
	if err == nil && r.Bounds.Snapshot().End > found.Shortfall.From {
		err = r.RaiseEpoch(ctx)
	}
	if err == nil {
		r.Txns.Truncate(found.Surviving) // moves the log's end there, and resets the transaction index
	} else {
		newlyRefused := r.Bounds.Refuse(err)
		if !newlyRefused {
			return err
		}
		r.Partition.Log.Error("a partition is not served", zap.Error(err))
	}
	r.ForgetRecords()        // empties the caches
	r.Partition.Invalidate() // the next lookup asks the server about the topic
	return err
}

// saveLoss stores the loss in the journal, unless that has it already, so that the next gateway refuses the partition
// too. After an error, the next poll or checkpoint tries again. The caller holds r.truncating.
func (r *Loss) saveLoss(ctx context.Context) {
	// UnsavedLineage and UnsavedTail return the changes that the journal still lacks. The lineage includes the loss.
	if r.Checkpoint.UnsavedLineage() == nil {
		return
	}
	ctx, cancel := r.Partition.Meta.WithTimeout(ctx)
	defer cancel()
	_ = r.Checkpoints.Exclusively(ctx, func() error {
		end := r.Bounds.KnownEnd()
		changes := slices.Concat(r.Checkpoint.UnsavedLineage(), r.Checkpoint.UnsavedTail(end))
		changes = append(changes, r.Checkpoint.EndChange(end))
		return r.Partition.Meta.Commit(ctx, changes)
	})
}

// restore ends the refusal of a log whose lost records are back. It returns
// stored.ErrTruncatedMeanwhile, so that the caller polls again.
func (r *Loss) restore(ctx context.Context, before logend.PollStart) error {
	return r.pauseAll(ctx, func() error { // keeps checkpoints and other truncations out
		known := r.Bounds.Snapshot().Lineage
		if known != before.Lineage { // the response is about an earlier state of the loss
			return stored.ErrTruncatedMeanwhile
		}
		if err := r.Partition.Meta.CommitInTime(ctx, r.Checkpoint.LineageChange(known.Restored())); err != nil {
			return part.NotSent(err)
		}
		r.Bounds.Restore()
		r.Partition.Log.Info("a partition is served again, because its records are back")
		return stored.ErrTruncatedMeanwhile
	})
}

// The rest of this file handles a recreated partition. A native client can remove a topic's last partitions and add
// them again. The topic keeps its ID, and the new log may soon be longer than the old one, so its end reveals no loss.
// But on a server with incarnations, the driver notices that the number has changed, and returns a driver.Recreated
// error.

// HandleRecreation treats a recreated partition as one that has lost all its records. If it returns
// nil, the caller has to poll again.
func (r *Loss) HandleRecreation(ctx context.Context, before logend.PollStart, recreated *driver.Recreated) error {
	r.recreating.Lock()
	defer r.recreating.Unlock()
	if r.Incarnations.Incarnation(r.Partition.At, r.Partition.Index) == recreated.Incarnation {
		return nil // another poll has handled it
	}
	err := r.Examine(ctx, loss.Recreation{Before: before})
	if errors.Is(err, stored.ErrTruncatedMeanwhile) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w: %w", recreated, err)
	}
	return r.switchIncarnation(ctx, recreated.Incarnation)
}

// switchIncarnation stores the partition's new incarnation in the journal, and only then tells the driver about it.
// After an error, the next poll finds the partition recreated again. It holds the locks of pauseAll, so that no fence
// or checkpoint can store the former incarnation afterwards.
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

// UnsavedIdentity returns the changes that store the log's lineage and incarnation, as far as the journal lacks them.
// By those, the partition's later leaders recognize the log. Callers add the changes to their commit of a fence or a
// log end offset. They must do so within BetweenTruncations or Checkpoints.Exclusively.
func (r *Loss) UnsavedIdentity() []journal.Change {
	changes := r.Checkpoint.UnsavedLineage()
	current := r.Incarnations.Incarnation(r.Partition.At, r.Partition.Index)
	if current != 0 && r.storedIncarnation() == 0 { // 0 stands for none
		changes = append(changes, r.incarnationChange(current))
	}
	return changes
}
