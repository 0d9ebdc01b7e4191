package cleaner

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Compactor runs log compaction in a background goroutine.
type Compactor struct {
	Dir      *volume.Dir
	Meta     *kv.DB
	Files    *segment.Cache
	Syncer   durability.Syncer
	Shared   *durability.SharedLog
	Now      func() time.Time
	Topics   *topics.Table
	Replacer *Replacer
	Early    *EarlyQueue

	Interval time.Duration // between rounds
	Memory   int64         // maximum size of a decompressed batch
	Rate     int64         // maximum bytes read and written per second; 0: unlimited
	KeyLimit int           // maximum number of record keys in a table of keys

	loggedAt time.Time // when a failure was last logged
}

// Run runs rounds until ctx ends.
func (c *Compactor) Run(ctx context.Context) {
	tick := time.NewTicker(c.Interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.Round(ctx)
		case <-c.Early.wake:
			c.earlyRound(ctx)
		}
	}
}

// Round compacts all partitions that need it, the dirtiest first. An error in one
// partition does not stop the others.
func (c *Compactor) Round(ctx context.Context) {
	var plans []compactionPlan
	for _, t := range c.Topics.All() {
		cfg := t.Info().Config
		if !cfg.Compact {
			continue
		}
		for _, p := range t.Logs() {
			c.handleError(p, c.rollStale(p, cfg))
			if plan, ok := planCompaction(p, cfg, c.Now().UnixMilli()); ok {
				plans = append(plans, plan)
			}
		}
	}
	slices.SortStableFunc(plans, func(a, b compactionPlan) int { return cmp.Compare(b.ratio, a.ratio) })
	for _, plan := range plans {
		if ctx.Err() != nil || c.Meta.Failure() != nil {
			return
		}
		c.handleError(plan.p, c.compact(ctx, plan))
	}
}

// handleError logs why a partition could not be compacted. Corruption disables
// its compaction until the next start. Other failures are retried in the next
// round, and logged at most once a minute.
func (c *Compactor) handleError(p *partition.Log, err error) {
	switch {
	case err == nil, errors.Is(p.Err(), backend.ErrUnknownTopic), errors.Is(err, context.Canceled), errors.Is(err, segment.ErrDeleted):
	case segment.IsInvalidBatch(err), errors.Is(err, record.ErrInvalid):
		p.Compaction.Disabled = true
		p.ID().Logger(c.Dir.Log).Error("compaction disabled for partition: corrupt or invalid batch; reads continue", storeerr.Field(err))
	case time.Since(c.loggedAt) >= time.Minute:
		c.loggedAt = time.Now()
		p.ID().Logger(c.Dir.Log).Warn("compaction failed; will retry", storeerr.Field(err))
	}
}

// compactionPlan describes the work that is due in one partition.
type compactionPlan struct {
	p          *partition.Log
	cfg        topicconfig.Config
	start      int64 // log start offset
	firstDirty int64 // first dirty offset: the log is already compacted below it
	// segments are the segments that may be rewritten, including clean ones.
	segments []segment.Segment
	ratio    float64 // dirty bytes as a fraction of all bytes in segments
	// stable holds the partition's last stable offset and its aborted transactions. The segments
	// above all end at or before that offset, so each of their transactions is committed unless
	// listed as aborted.
	stable backend.Stable
	// markersIn lists the rest of the log's segments. They may hold the commit and abort markers of
	// the transactions that are compacted. It is nil if the partition has never had a transaction.
	markersIn []segment.Segment
}

// planCompaction reports whether compaction is due, by the rules of Kafka's log
// cleaner. It excludes the active segment, segments beyond the last stable
// offset and segments younger than min.compaction.lag.ms. Compaction is due if
// the remaining segments' dirty ratio is high enough or max.compaction.lag.ms has passed.
func planCompaction(p *partition.Log, cfg topicconfig.Config, now int64) (compactionPlan, bool) {
	log, err := p.Compactable()
	if err != nil || p.Compaction.Disabled {
		return compactionPlan{}, false
	}
	if p.Compaction.Below > log.Next {
		p.Compaction.Below = 0 // the log now ends below that offset, so treat it all as dirty
		p.Compaction.Examined.Store(0)
	}
	plan := compactionPlan{p: p, cfg: cfg, start: log.Start, firstDirty: max(p.Compaction.Below, log.Start), stable: log.Stable}
	// Pass the segments to compaction.Plan, oldest first. Stop at the first one that still gets
	// appends (it is not sealed), has bytes that consumers may not see yet, or extends beyond the
	// last stable offset. decision.Segments is how many of them may be compacted.
	decision := compaction.Plan(cfg, now, plan.firstDirty, func(yield func(compaction.Segment) bool) {
		for _, seg := range log.Segments[:max(len(log.Segments)-1, 0)] {
			if !seg.Sealed || seg.VisibleSize < seg.Size || seg.Next > plan.stable.LastStable ||
				!yield(compaction.Segment{Next: seg.Next, Size: seg.Size, Created: seg.Created, MaxTime: seg.LastTimestamp()}) {
				return
			}
		}
	})
	if decision.Due {
		plan.segments, plan.ratio = log.Segments[:decision.Segments], decision.DirtyRatio
		if log.Transactional {
			plan.markersIn = log.Segments[decision.Segments:]
		}
	}
	return plan, decision.Due
}

// rollStale rolls the active segment once it is older than
// max.compaction.lag.ms, so that it can be compacted. Kafka rolls only on the
// next append, and so never compacts the last records of an idle topic.
func (c *Compactor) rollStale(p *partition.Log, cfg topicconfig.Config) error {
	if cfg.MaxCompactionLagMs == math.MaxInt64 {
		return nil
	}
	return p.RollIf(func(last segment.Segment) bool {
		return last.Size > 0 && c.Now().UnixMilli()-last.Created >= cfg.MaxCompactionLagMs
	})
}
