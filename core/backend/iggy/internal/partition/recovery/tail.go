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
// If package loss confirms the truncation, it is handled in three steps: recordShortfall, findLostOffsets and
// continueOrRefuse. accept.go uses the same steps when the loss is given up. If the records come back, endRefusal
// serves the partition again.

// Examine handles a response that may show a truncated log. If many responses show the same loss, it acts only once.
// Unless iggy.accept_truncation is set, it refuses the partition and returns a loss.Refusal. Throughout this file, the
// error stored.ErrTruncatedMeanwhile means that the response is outdated, and that the caller has to poll again.
func (l *LossHandler) Examine(ctx context.Context, seen loss.Facts) error {
	v, err := l.diagnose(ctx, seen)
	switch {
	case err != nil || v.Step == loss.NothingLost:
		return err
	case v.Step == loss.EndRefusal: // the records of an earlier loss are back
		return l.endRefusal(ctx, v.Shortfall.BeforeRequest)
	case !l.AcceptTruncation:
		return l.refuse(ctx, v.Finding)
	}
	accepted, err := l.Accept(ctx, v.Finding, settingAsPrincipal)
	// If the log ends beyond the first lost position, it has got new messages since the loss.
	if err == nil && accepted.Shortfall.FirstLost < accepted.Shortfall.LogEnd {
		return stored.ErrTruncatedMeanwhile // the next poll finds the new messages
	}
	return err
}

// refuse stops serving a truncated log, and stores its loss in the journal.
func (l *LossHandler) refuse(ctx context.Context, found loss.Finding) error {
	return l.withPartitionLocks(func() (err error) {
		found.Shortfall, err = l.recordShortfall(found.Shortfall)
		if err != nil {
			return err
		}
		defer l.saveLoss(ctx)
		found, err = l.findLostOffsets(ctx, found)
		// A log that was recreated may have had nothing to lose, and then continues.
		if err == nil && !found.Empty() {
			err = found.Refusal(l.Partition)
		}
		return l.continueOrRefuse(ctx, found, err)
	})
}

// recordShortfall notes a shortfall in the log's lineage, so that the loss is remembered even if the log grows again.
// It returns the shortfall, extended by any earlier loss. It fails with stored.ErrTruncatedMeanwhile if the log has
// been truncated or restored since the request that showed the shortfall. The caller holds l.truncationLock.
func (l *LossHandler) recordShortfall(s loss.Shortfall) (loss.Shortfall, error) {
	then, now := s.BeforeRequest.Lineage, l.Bounds.Snapshot()
	restored := then.Lost && !now.Lineage.Lost
	if now.TruncationCount != s.BeforeRequest.TruncationCount || restored {
		return s, stored.ErrTruncatedMeanwhile
	}
	if err := l.Partition.CheckServed(); err != nil { // the poll may have reached a new topic of the same name
		return s, err
	}
	// The log had reached the floor. If its highest end is beyond s.FirstLost, it once had a message there. Otherwise
	// nothing is known to be lost, and nothing is noted.
	l.Bounds.ObserveDurable(s.BeforeRequest.Floor)
	if s.FirstLost < l.Bounds.HighestEnd() {
		if s.PartlyRestored { // an earlier loss began before s.FirstLost, and those records are back
			l.Bounds.RestoreUpTo(then, s.FirstLost)
		}
		// RecordLoss returns where all losses so far begin.
		s.FirstLost = l.Bounds.RecordLoss(s.FirstLost, s.NoticedAt)
	}
	// From here on, s.BeforeRequest.Lineage is no longer the lineage before the request, but the one that includes this
	// loss.
	s.BeforeRequest.Lineage = l.Bounds.Snapshot().Lineage
	s.Cut = l.Hidden.Base().Cut // planPadding needs it, to keep the base's records
	return s, nil
}

// findLostOffsets translates the positions that a truncated log has lost into Kafka offsets, and returns the finding
// with them. If the log has all the records that the gateway knows of, the returned finding is Empty.
func (l *LossHandler) findLostOffsets(ctx context.Context, found loss.Finding) (loss.Finding, error) {
	survivingEnd, err := l.Format.SurvivingEnd(ctx, found.Shortfall.FirstLost)
	highestEnd, highestOffset := l.Bounds.HighestEndAndOffset()
	if err != nil || survivingEnd.Position >= highestEnd {
		return loss.Finding{Shortfall: found.Shortfall, SurvivingEnd: survivingEnd}, err
	}
	return found.ContinuedAt(survivingEnd, highestOffset), nil // the offsets between the two are lost
}

// continueOrRefuse ends the handling of a truncated log. If err is nil, the log continues after its surviving
// records. Otherwise the partition is refused with err.
func (l *LossHandler) continueOrRefuse(ctx context.Context, found loss.Finding, err error) error {
	// If the end known so far is beyond the first lost position, clients may have seen offsets that other records
	// will get. A new leader epoch lets them detect that.
	if err == nil && l.Bounds.Snapshot().End > found.Shortfall.FirstLost {
		err = l.RaiseEpoch(ctx)
	}
	if err == nil {
		l.Txns.TruncateLogAndIndex(found.SurvivingEnd)
	} else {
		newlyRefused := l.Bounds.Refuse(err)
		if !newlyRefused {
			return err
		}
		l.Partition.Log.Error("a partition is not served", zap.Error(err))
	}
	l.DropCachedRecords()
	l.Partition.InvalidateTopic()
	return err
}

// saveLoss stores the loss in the journal, unless that has it already, so that the next gateway refuses the partition
// too. After an error, the next poll or checkpoint tries again. The caller holds l.truncationLock.
func (l *LossHandler) saveLoss(ctx context.Context) {
	// UnsavedLineage and UnsavedTail return the changes that the journal still lacks. The lineage includes the loss.
	if l.Checkpoint.UnsavedLineage() == nil {
		return
	}
	ctx, cancel := l.Partition.Journal.WithTimeout(ctx)
	defer cancel()
	_ = l.CheckpointLock.Exclusively(ctx, func() error {
		end := l.Bounds.HighestEnd()
		changes := slices.Concat(l.Checkpoint.UnsavedLineage(), l.Checkpoint.UnsavedTail(end))
		changes = append(changes, l.Checkpoint.EndChange(end))
		return l.Partition.Journal.Commit(ctx, changes)
	})
}

// endRefusal ends the refusal of a log whose lost records are back. It returns
// stored.ErrTruncatedMeanwhile, so that the caller polls again.
func (l *LossHandler) endRefusal(ctx context.Context, before logend.PollStart) error {
	return l.withAllLocks(ctx, func() error {
		known := l.Bounds.Snapshot().Lineage
		if known != before.Lineage { // the response is about an earlier state of the loss
			return stored.ErrTruncatedMeanwhile
		}
		if err := l.Partition.Journal.CommitInTime(ctx, l.Checkpoint.LineageChange(known.Restored())); err != nil {
			return part.TranslateUnsent(err)
		}
		l.Bounds.Restore()
		l.Partition.Log.Info("a partition is served again, because its records are back")
		return stored.ErrTruncatedMeanwhile
	})
}

// The rest of this file handles a recreated partition. A native client can remove a topic's last partitions and add
// them again. The topic keeps its ID, and the new log may soon be longer than the old one, so its end reveals no loss.
// But on a server with incarnations, the driver notices that the number has changed, and returns a driver.Recreated
// error.

// HandleRecreation treats a recreated partition as one that has lost all its records. If it returns
// nil, the caller has to poll again.
func (l *LossHandler) HandleRecreation(ctx context.Context, before logend.PollStart, recreated *driver.Recreated) error {
	l.recreationLock.Lock()
	defer l.recreationLock.Unlock()
	if l.Incarnations.Incarnation(l.Partition.IggyTopic, l.Partition.Index) == recreated.Incarnation {
		return nil // another poll has handled it
	}
	err := l.Examine(ctx, loss.Recreation{BeforeRequest: before})
	if errors.Is(err, stored.ErrTruncatedMeanwhile) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w: %w", recreated, err)
	}
	return l.switchIncarnation(ctx, recreated.Incarnation)
}

// switchIncarnation stores the partition's new incarnation in the journal, and only then tells the driver about it.
// After an error, the next poll finds the partition recreated again. It holds the locks of withAllLocks, so that no
// fence or checkpoint can store the former incarnation afterwards.
func (l *LossHandler) switchIncarnation(ctx context.Context, incarnation uint64) error {
	return l.withAllLocks(ctx, func() error {
		if err := l.Partition.Journal.Commit(ctx, []journal.Change{l.incarnationChange(incarnation)}); err != nil {
			return part.TranslateUnsent(err)
		}
		l.Incarnations.SetIncarnation(l.Partition.IggyTopic, l.Partition.Index, incarnation)
		return nil
	})
}

func (l *LossHandler) storedIncarnation() uint64 {
	return uint64(l.Partition.StoredNumber(metastore.KeyIncarnation, "incarnation"))
}

func (l *LossHandler) incarnationChange(incarnation uint64) journal.Change {
	return metastore.SetNumber(l.Partition.Key(metastore.KeyIncarnation), int64(incarnation))
}

// UnsavedIdentity returns the changes that store the log's lineage and incarnation, as far as the journal lacks them.
// By those, the partition's later leaders recognize the log. Callers add the changes to their commit of a fence or a
// log end offset. They must do so within BetweenTruncations or CheckpointLock.Exclusively.
func (l *LossHandler) UnsavedIdentity() []journal.Change {
	changes := l.Checkpoint.UnsavedLineage()
	current := l.Incarnations.Incarnation(l.Partition.IggyTopic, l.Partition.Index)
	if current != 0 && l.storedIncarnation() == 0 { // 0 stands for none
		changes = append(changes, l.incarnationChange(current))
	}
	return changes
}
