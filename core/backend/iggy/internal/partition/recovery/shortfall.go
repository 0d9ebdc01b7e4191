package recovery

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file has the two steps with which both the refusal and the acceptance of a truncation begin. The first notes the
// lost positions in memory. The second translates them into offsets, which may need requests, and so may fail.

// recordShortfall notes a shortfall in the log's lineage, so that the loss is remembered even if the log grows again. It
// returns the shortfall, extended by any earlier loss. If the log is not known to have had a message at the first lost
// position, there is nothing to note. The caller holds l.truncationLock.
func (l *LossHandler) recordShortfall(shortfall loss.Shortfall) (loss.Shortfall, error) {
	knownBefore := shortfall.BeforeRequest // what the gateway knew before it asked the server
	if l.truncatedOrRestoredSince(knownBefore) {
		return shortfall, stored.ErrTruncatedMeanwhile
	}
	if err := l.Partition.CheckServed(); err != nil { // the request may have reached a new topic of the same name
		return shortfall, err
	}
	// HighestEnd is the furthest that the log is known to have reached, so it must be at least the floor.
	l.Bounds.ObserveDurable(knownBefore.Floor)
	logWasLonger := l.Bounds.HighestEnd() > shortfall.FirstLost
	if logWasLonger {
		shortfall.FirstLost = l.joinWithEarlierLoss(shortfall)
	}
	return l.readyForAccept(shortfall), nil
}

// joinWithEarlierLoss adds a shortfall to the lineage, and returns the first position of the joined loss.
//
// Say that the lineage already has a loss from position 80 on, and this shortfall begins at 90. Normally the two are
// joined, and begin at 80. But if the records 80 to 89 are back, the log is partly restored, and the loss begins at 90.
func (l *LossHandler) joinWithEarlierLoss(shortfall loss.Shortfall) message.Position {
	if shortfall.PartlyRestored {
		l.Bounds.RestoreUpTo(shortfall.BeforeRequest.Lineage, shortfall.FirstLost)
	}
	return l.Bounds.RecordLoss(shortfall.FirstLost, shortfall.NoticedAt)
}

// truncatedOrRestoredSince reports whether a truncation has been accepted since then, or lost records have come back.
func (l *LossHandler) truncatedOrRestoredSince(then logend.PollStart) bool {
	now := l.Bounds.Snapshot()
	restored := then.Lineage.Lost && !now.Lineage.Lost
	return now.TruncationCount != then.TruncationCount || restored
}

// readyForAccept adds to a recorded shortfall what Accept needs, which an operator may call much later.
//
// Accept records the shortfall again, and must notice then if the records have come back meanwhile. It can do so only by
// comparing with a lineage that has the loss, so the present lineage replaces the one from before the request. Accept
// also needs the offset at which the base ends, its cut, to keep the base's records.
func (l *LossHandler) readyForAccept(shortfall loss.Shortfall) loss.Shortfall {
	shortfall.BeforeRequest.Lineage = l.Bounds.Snapshot().Lineage
	shortfall.Cut = l.Hidden.Base().Cut
	return shortfall
}

// findLostOffsets translates the positions that a truncated log has lost into Kafka offsets, and returns the finding
// with them. If the log has all the records that the gateway knows of, the returned finding is Empty.
func (l *LossHandler) findLostOffsets(ctx context.Context, finding loss.Finding) (loss.Finding, error) {
	survivingEnd, err := l.Format.SurvivingEnd(ctx, finding.Shortfall.FirstLost)
	highestEnd, highestOffset := l.Bounds.HighestEndAndOffset()
	nothingLost := survivingEnd.Position >= highestEnd
	if err != nil || nothingLost {
		return loss.Finding{Shortfall: finding.Shortfall, SurvivingEnd: survivingEnd}, err
	}
	return finding.ContinuedAt(survivingEnd, highestOffset), nil // the loss is from survivingEnd up to highestOffset
}
