package recovery

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A truncated log is refused so that no offset is reused. A single server 0.10 prevents that itself in a topic that is not
// synced, and such a topic has never promised to keep its last messages. So this file lets it continue at its former
// end. No consumer has to move, and the leader epoch stays. stored/v010_crash.go watches the lost positions afterwards.

// OutlivesCrash reports whether the log is served without consent after a crash has lost its end. In the batch format, the
// gateway assigns the offsets, and could reuse them. A rewritten partition's base may have to be cut or padded.
func (l *LossHandler) OutlivesCrash() bool {
	return l.IggyLog.KeepsOffsets() && !l.Format.IsBatchFormat() && l.Hidden.Base() == (rewrite.Base{})
}

// examineSurvivors extends a new loss to the messages that have taken lost positions before the gateway noticed it.
func (l *LossHandler) examineSurvivors(ctx context.Context, verdict loss.Verdict) (loss.Verdict, error) {
	before, known := verdict.Shortfall.BeforeRequest, l.Bounds.Snapshot()
	if before.Lineage.Lost {
		return verdict, nil
	}
	survivors := loss.Survivors{Shortfall: verdict.Shortfall, Last: known.Latest()}
	if !known.EndAt.IsZero() && known.End >= before.Floor {
		survivors.CompleteBy = l.IggyLog.Clock.ServerTimeAfter(ctx, known.EndAt)
	}
	return l.diagnoser.diagnose(ctx, survivors)
}

// fitsCrash reports whether a log has only lost its last messages, and no other message has taken a lost position.
func fitsCrash(s loss.Shortfall) bool {
	known := s.BeforeRequest.Lineage
	grewAfterLoss := known.Dropped.Open() && s.FirstLost > known.Dropped.From
	return !known.Lost && !s.Recreated && !hasGrownAgain(s) && !grewAfterLoss
}

// outlive stores a loss that fits a crash, and lets the log continue. It then returns stored.ErrTruncatedMeanwhile.
func (l *LossHandler) outlive(ctx context.Context, shortfall loss.Shortfall) error {
	if err := l.CheckTopicExists(ctx); err != nil {
		return err
	}
	dropped := logend.Dropped{From: shortfall.FirstLost, To: shortfall.BeforeRequest.Floor, NoticedMs: time.Now().UnixMilli()}
	return l.withAllLocks(ctx, func() error {
		lineage := l.Bounds.Snapshot().Lineage
		if lineage.Lost || l.truncatedOrRestoredSince(shortfall.BeforeRequest) {
			return stored.ErrTruncatedMeanwhile
		}
		// This is a truncation at the end that the log has reached. It keeps the outcomes of transactions, and shows
		// the records again that compaction has hidden because of lost ones.
		end := max(l.Bounds.HighestEnd(), dropped.To)
		finding := loss.Finding{
			Loss:      backend.Loss{From: int64(dropped.From), To: int64(dropped.To)},
			Shortfall: loss.Shortfall{LogEnd: bounds.PastEnd}, SurvivingEnd: message.Mark{Position: end, Offset: int64(end)},
		}
		lineage.Dropped = dropped
		if err := l.commitTruncation(ctx, finding, lineage); err != nil {
			return part.TranslateUnsent(err)
		}
		l.Bounds.Drop(dropped)
		l.Txns.TruncateLogAndIndex(finding.SurvivingEnd)
		l.dropCaches()
		l.Outlived.Add(1)
		l.Partition.Log.Error("Iggy has lost the last records of a topic that is not durable, as it does in a crash; consumers skip their offsets, and the partition is still served",
			zap.Int64("first", finding.From), zap.Int64("last", finding.To-1))
		return stored.ErrTruncatedMeanwhile
	})
}
