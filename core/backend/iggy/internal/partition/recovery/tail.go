package recovery

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
)

// This file handles a log that has lost its end, as after a power failure of the server. Examine is called when a response
// does not fit what the gateway knows, for example if the log ends at 90 although it had reached 100.
//
// The error stored.ErrTruncatedMeanwhile always means that the response is outdated, and that the caller must poll again.

// Examine handles a response that may show a truncated log. If it does, Examine refuses the partition and returns a
// loss.Refusal, unless the log outlives the loss, or iggy.accept_truncation is set. If many responses show the same
// loss, it acts only once.
func (l *LossHandler) Examine(ctx context.Context, response loss.Facts) error {
	verdict, err := l.diagnoser.diagnose(ctx, response)
	if err == nil && verdict.Step == loss.ReportLoss && l.OutlivesCrash() {
		verdict, err = l.examineSurvivors(ctx, verdict)
	}
	switch {
	case err != nil || verdict.Step == loss.NothingLost:
		return err
	case verdict.Step == loss.EndRefusal:
		if err := l.endRefusal(ctx, verdict.Shortfall.BeforeRequest.Lineage); err != nil {
			return err
		}
		return stored.ErrTruncatedMeanwhile // the next poll is served
	case l.OutlivesCrash() && fitsCrash(verdict.Shortfall):
		return l.outlive(ctx, verdict.Shortfall)
	case !l.AcceptTruncation:
		return l.refuseIfRecordsLost(ctx, verdict.Finding)
	}
	// The setting consents to the loss in place of an operator.
	accepted, err := l.Accept(ctx, verdict.Finding, settingAsPrincipal)
	if err == nil && hasGrownAgain(accepted.Shortfall) {
		return stored.ErrTruncatedMeanwhile // the next poll finds the new messages
	}
	return err
}

// hasGrownAgain reports whether a truncated log has new messages, as when it was cut back to 90 and now ends at 95.
func hasGrownAgain(shortfall loss.Shortfall) bool { return shortfall.LogEnd > shortfall.FirstLost }

// refuseIfRecordsLost stops serving a truncated log, and stores its loss in the journal. A log that turns out to have lost
// no records continues, such as an empty one that was recreated.
func (l *LossHandler) refuseIfRecordsLost(ctx context.Context, finding loss.Finding) error {
	return l.withPartitionLocks(func() (err error) {
		finding.Shortfall, err = l.recordShortfall(finding.Shortfall)
		if err != nil {
			return err
		}
		defer l.saveLoss(ctx)
		finding, err = l.findLostOffsets(ctx, finding)
		if err == nil && !finding.Empty() {
			err = finding.Refusal(l.Partition)
		}
		return l.continueOrRefuse(ctx, finding, err)
	})
}

// continueOrRefuse ends the handling of a truncation. If earlierErr is nil, no records are lost or their loss is accepted,
// so it lets the log continue. Otherwise, or if that fails, it refuses the partition, and returns the error.
func (l *LossHandler) continueOrRefuse(ctx context.Context, finding loss.Finding, earlierErr error) error {
	if earlierErr != nil {
		return l.refuseWith(earlierErr)
	}
	// If clients have seen offsets that other records will get, a new leader epoch lets them detect that.
	lostOffsetsWereVisible := l.Bounds.Snapshot().End > finding.Shortfall.FirstLost
	if lostOffsetsWereVisible {
		if err := l.RaiseEpoch(ctx); err != nil {
			return l.refuseWith(err)
		}
	}
	l.Txns.TruncateLogAndIndex(finding.SurvivingEnd)
	l.dropCaches()
	return nil
}

func (l *LossHandler) refuseWith(err error) error {
	newlyRefused := l.Bounds.Refuse(err)
	if newlyRefused {
		l.Partition.Log.Error("a partition is not served", zap.Error(err))
		l.dropCaches()
	}
	return err
}

func (l *LossHandler) dropCaches() {
	l.DropCachedRecords()
	l.Partition.InvalidateTopic()
}

// saveLoss stores the lineage, which now has the loss, so that the next gateway refuses the partition too. The highest end
// that the log has reached is stored with it. After an error, the next poll or checkpoint tries again. The caller holds
// l.truncationLock.
func (l *LossHandler) saveLoss(ctx context.Context) {
	alreadySaved := l.Checkpoint.UnsavedLineage() == nil
	if alreadySaved {
		return
	}
	ctx, cancel := l.Partition.Journal.WithTimeout(ctx)
	defer cancel()
	_ = l.CheckpointLock.Exclusively(ctx, func() error {
		highestEnd := l.Bounds.HighestEnd()
		lineage, offsetAtEnd := l.Checkpoint.UnsavedLineage(), l.Checkpoint.UnsavedTail(highestEnd)
		changes := slices.Concat(lineage, offsetAtEnd)
		changes = append(changes, l.Checkpoint.EndChange(highestEnd))
		return l.Partition.Journal.Commit(ctx, changes)
	})
}

// endRefusal serves a partition again whose lost records are back.
func (l *LossHandler) endRefusal(ctx context.Context, lineageBeforeRequest logend.Lineage) error {
	return l.withAllLocks(ctx, func() error {
		lineage := l.Bounds.Snapshot().Lineage
		if lineage != lineageBeforeRequest { // the response is about an earlier state of the loss
			return stored.ErrTruncatedMeanwhile
		}
		if err := l.Partition.Journal.CommitInTime(ctx, l.Checkpoint.LineageChange(lineage.Restored())); err != nil {
			return part.TranslateUnsent(err)
		}
		l.Bounds.Restore()
		l.Partition.Log.Info("a partition is served again, because its records are back")
		return nil
	})
}
