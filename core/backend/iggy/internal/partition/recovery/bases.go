package recovery

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/txn"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file checks the base of a compacted partition. Iggy cannot remove single messages, so a rewrite copies the
// surviving older records into a base, commits that to the compaction state in the journal, and deletes the log's segments
// before the cut. After a power failure, the journal, the base and the log may no longer fit together.
//
// So a baseChecker examines such a partition before it is used. If a repair loses no record, it makes that repair.
// Otherwise it refuses the partition.

// baseChecker checks and repairs the base of one partition, and remembers the result. It is safe for concurrent use.
// basefacts.go has the methods that gather its facts, and accept.go those that give a base up.
type baseChecker struct {
	// These are described at the LossHandler's fields and methods of the same names.
	partition             *part.Identity
	bounds                LossBounds
	hidden                *bounds.Hidden
	txns                  *txn.Index
	format                format.Format
	bases                 *base.Store
	diagnoser             diagnoser
	acceptTruncation      bool
	dropCachedRecords     func()
	replaceCompaction     func(ctx context.Context, old, next *cleaner.State) error
	warnOfDeletedSegments func(context.Context)
	pollBounds            func(context.Context) error
	pad                   func(ctx context.Context, shortfall loss.Shortfall, target message.Position) (loss.Shortfall, error)

	lock part.Mutex // held while the base is diagnosed, repaired or given up
	// basesListed is set once a check has passed. Until then, each check looks through a list of the bases in Iggy, for one
	// whose commit the journal has lost.
	basesListed atomic.Bool
	// noBaseNeededBefore is the log's first offset when a check last found that the earlier offsets need no base. While the
	// log starts there, that check is not repeated.
	noBaseNeededBefore atomic.Int64
	refusal            atomic.Pointer[baseRefusal] // nil if the last check has passed
}

// baseRefusal is why a check has refused the partition, and when.
type baseRefusal struct {
	loss.Refusal
	refusedAt time.Time
}

// check returns nil if the partition needs no base, or if its base exists and no offsets are missing between the
// base and the log. Otherwise it repairs the partition, or returns a loss.Refusal. It usually sends no request, and repeats
// a recent refusal without a new diagnosis.
func (c *baseChecker) check(ctx context.Context) error {
	if !c.mayHaveBase() || c.knownSound() {
		return nil
	}
	if err := c.lock.Lock(ctx); err != nil {
		return err
	}
	defer c.lock.Unlock()
	lastRefusal := c.refusal.Load()
	if lastRefusal != nil && time.Since(lastRefusal.refusedAt) < bounds.LossTTL {
		return lastRefusal.Refusal
	}
	finding, err := c.diagnoseAndRepair(ctx)
	if err != nil {
		return part.TranslateUnsent(err)
	}
	if !finding.Refused {
		c.basesListed.Store(true)
		c.refusal.Store(nil)
		return nil
	}
	if finding.Cause == loss.DeletedBeforeCopy {
		c.warnOfDeletedSegments(ctx)
	}
	refusal := finding.Refusal(c.partition)
	c.refusal.Store(&baseRefusal{Refusal: refusal, refusedAt: time.Now()})
	if lastRefusal == nil {
		c.partition.Log.Error("a partition is not served", zap.Error(refusal))
	}
	return refusal
}

// mayHaveBase reports whether the partition has a base, or belongs to a topic that is rewritten.
func (c *baseChecker) mayHaveBase() bool {
	topic := c.partition.Topic()
	if topic == nil {
		return false
	}
	// The topic's cleanup.policy is ignored. A power failure may have lost the change to "compact" together with the
	// commit of a base, so a topic that does not seem to be compacted can still have one.
	return topicconfig.Rewrites(topic.Info.Overrides) || c.hidden.Base().Exists()
}

// diagnoseAndRepair repairs the partition until it is sound, and then returns the zero Finding. If only an operator can
// help, it returns the finding of the loss.
func (c *baseChecker) diagnoseAndRepair(ctx context.Context) (loss.Finding, error) {
	for {
		facts, compaction, err := c.gatherFacts(ctx)
		if err != nil {
			return loss.Finding{}, err
		}
		verdict, err := c.diagnoser.diagnose(ctx, facts)
		if err != nil || verdict.Step == loss.NothingLost {
			return loss.Finding{}, err
		}
		factsOutdated := c.hidden.Compaction.Load() != compaction
		if factsOutdated {
			continue
		}
		if c.partition.Deleted() {
			return loss.Finding{}, backend.ErrUnknownTopic
		}
		verdict.Compaction = compaction // a repair or an acceptance applies only to this state
		switch verdict.Step {
		case loss.NoBaseNeeded:
			c.noBaseNeededBefore.Store(facts.HeadOffset)
			return loss.Finding{}, nil
		case loss.ReportLoss:
			// The setting iggy.accept_truncation gives an operator's consent in advance, but only to a truncation.
			acceptedBySetting := c.acceptTruncation && verdict.Cause == loss.TruncatedAfterBase
			if !acceptedBySetting {
				return verdict.Finding, nil
			}
			err = c.acceptBase(ctx, verdict.Finding, settingAsPrincipal)
		default:
			err = c.repair(ctx, verdict)
		}
		if err != nil && !IsFindingOutdated(err) { // an outdated finding only needs a new diagnosis
			return loss.Finding{}, err
		}
	}
}

// repair carries out a verdict that loses no record.
func (c *baseChecker) repair(ctx context.Context, verdict loss.Verdict) error {
	switch verdict.Step {
	case loss.PadLog:
		// The log is empty, and Iggy may skip offsets before its next message. That gap after the base would look like a
		// loss, so a message of padding is written now, while it is known that no record is missing.
		return c.padEmptyLog(ctx, verdict.PadTo)
	case loss.DropBase: // retention has passed the base
		return c.replaceCompaction(ctx, verdict.Compaction, verdict.Compaction.WithBase(verdict.NextBase))
	case loss.AdvanceCut: // the offsets between the base and the log never had a record
		return c.replaceBase(ctx, verdict.Compaction, verdict.NextBase)
	}
	return c.adoptBase(ctx, verdict.Compaction, verdict.NextBase)
}

// adoptBase commits a base that Iggy has, but whose commit the journal has lost.
func (c *baseChecker) adoptBase(ctx context.Context, compaction *cleaner.State, adopted rewrite.Base) error {
	// The power failure that lost the commit may also have truncated the log. These two calls make the gateway read the
	// log's bounds again before the next append, and report a loss if the log ends before the cut.
	c.bounds.RequireOffset(adopted.Cut)
	defer c.bounds.ForgetStart()
	if err := c.replaceBase(ctx, compaction, adopted); err != nil {
		return err
	}
	c.partition.Log.Warn("the internal stream did not have the latest compacted records of a partition, as after a power failure; they are served from their copy",
		zap.Stringer("copy", adopted.Name))
	return nil
}

// replaceBase commits a compaction state that has nothing but the given base. The former state also listed records that
// are compacted away but still in the log, so that readers skip them. Those become visible again. The index of aborted
// transactions may no longer cover them, so it is rebuilt from the log.
func (c *baseChecker) replaceBase(ctx context.Context, former *cleaner.State, next rewrite.Base) error {
	if err := c.txns.StartOverAndSave(ctx); err != nil {
		return err
	}
	defer c.dropCachedRecords()
	return c.replaceCompaction(ctx, former, new(cleaner.State).WithBase(next))
}

// recheck makes the next check notice a base that has gone missing, even if no consumer reads it. It also makes it
// examine a refused partition again.
func (c *baseChecker) recheck(ctx context.Context) {
	if current := c.hidden.Base(); current.Exists() {
		// check trusts a base that is open. Describe asks Iggy for the base, and closes it if it is missing.
		_, _ = c.bases.Describe(ctx, current.Name)
	}
	c.expireRefusal()
}

// expireRefusal keeps a refusal, but clears its time, so that the next check repeats the diagnosis.
func (c *baseChecker) expireRefusal() {
	if last := c.refusal.Load(); last != nil {
		c.refusal.CompareAndSwap(last, &baseRefusal{Refusal: last.Refusal})
	}
}
