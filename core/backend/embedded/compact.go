package embedded

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Compaction is the section "storage.compaction": it limits the resources used to compact topics
// with "compact" in their cleanup.policy.
type Compaction struct {
	// Interval is the interval between scans for partitions that are due for
	// compaction under min.cleanable.dirty.ratio or max.compaction.lag.ms (default
	// 15s; minimum 100ms).
	Interval time.Duration `koanf:"interval"`
	// Memory is the maximum size of the table of record keys that one compaction pass
	// builds, at 64 bytes per key (default 128MiB; minimum 64KiB). Keys that do not
	// fit are left for the next pass. A batch that is larger than this after
	// decompression stops compaction of its partition.
	Memory int64 `koanf:"memory"`
	// Rate is the maximum number of bytes per second that compaction reads and writes,
	// which leaves disk bandwidth for clients (default 64MiB; 0: unlimited).
	Rate int64 `koanf:"rate_bytes,zero"`
}

const (
	minCompactionInterval = 100 * time.Millisecond
	minCompactionMemory   = 64 << 10
)

func defaultCompaction() Compaction {
	return Compaction{Interval: 15 * time.Second, Memory: 128 << 20, Rate: 64 << 20}
}

func (c Compaction) validate() error {
	var errs []error
	if c.Interval < minCompactionInterval {
		errs = append(errs, errors.New("storage.compaction.interval: must be at least 100ms"))
	}
	if c.Memory < minCompactionMemory {
		errs = append(errs, errors.New("storage.compaction.memory: must be at least 65536"))
	}
	if c.Rate < 0 {
		errs = append(errs, errors.New("storage.compaction.rate_bytes: must not be negative; 0 means unlimited"))
	}
	return errors.Join(errs...)
}

// compactor runs log compaction in a background goroutine.
type compactor struct {
	*logStorage
	topics   *topicTable
	replacer *segmentReplacer
	limits   Compaction
	keyLimit int // maximum number of record keys that one pass indexes

	loggedAt time.Time // when a failure was last logged
}

func (c *compactor) run(ctx context.Context) {
	tick := time.NewTicker(c.limits.Interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.round(ctx)
		}
	}
}

// round compacts all partitions that need it, the dirtiest first. An error in one
// partition does not stop the others.
func (c *compactor) round(ctx context.Context) {
	var plans []compactionPlan
	for _, t := range c.topics.all() {
		cfg := t.info.Load().Config
		if !cfg.Compact {
			continue
		}
		for _, p := range *t.partitions.Load() {
			c.handleError(p, p.rollStale(cfg))
			if plan, ok := p.planCompaction(cfg, c.clock.ms()); ok {
				plans = append(plans, plan)
			}
		}
	}
	slices.SortStableFunc(plans, func(a, b compactionPlan) int { return cmp.Compare(b.ratio, a.ratio) })
	for _, plan := range plans {
		// Compaction copies segments, so stop if the disk is full (disk.room then returns an error).
		if ctx.Err() != nil || c.disk.room() != nil {
			return
		}
		c.handleError(plan.p, c.compact(ctx, plan))
	}
}

// handleError logs why a partition could not be compacted. Corruption disables
// its compaction until the next start. Other failures are retried in the next
// round, and logged at most once a minute.
func (c *compactor) handleError(p *partition, err error) {
	switch {
	case err == nil, errors.Is(p.checkUsable(), backend.ErrUnknownTopic), errors.Is(err, context.Canceled), errors.Is(err, errSegmentDeleted):
	case isInvalidBatch(err), errors.Is(err, record.ErrInvalid):
		p.uncompactable = true
		p.logger().Error("compaction disabled for partition: corrupt or invalid batch; reads continue", errorField(err))
	case time.Since(c.loggedAt) >= time.Minute:
		c.loggedAt = time.Now()
		p.logger().Warn("compaction failed; will retry", errorField(err))
	}
}

// compactionPlan describes the work that is due in one partition.
type compactionPlan struct {
	p          *partition
	cfg        topicconfig.Config
	start      int64 // log start offset
	firstDirty int64 // first dirty offset: the log is already compacted below it
	// segments are the segments that may be rewritten, including clean ones.
	segments []*segment
	ratio    float64 // dirty bytes as a fraction of all bytes in segments
	// stable holds the partition's last stable offset and its aborted transactions. The segments
	// above all end at or before that offset, so each of their transactions is committed unless
	// listed as aborted.
	stable backend.Stable
	// markersIn lists the rest of the log's segments. They may hold the commit and abort markers of
	// the transactions that are compacted. It is nil if the partition has never had a transaction.
	markersIn []*segment
}

// planCompaction reports whether compaction is due, by the rules of Kafka's log
// cleaner. It excludes the active segment, segments beyond the last stable
// offset and segments younger than min.compaction.lag.ms. Compaction is due if
// the remaining segments' dirty ratio is high enough or max.compaction.lag.ms has passed.
func (p *partition) planCompaction(cfg topicconfig.Config, now int64) (compactionPlan, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkUsableLocked() != nil || p.uncompactable {
		return compactionPlan{}, false
	}
	if p.compactedBelow > p.next {
		p.compactedBelow = 0 // the log now ends below that offset, so treat it all as dirty
	}
	plan := compactionPlan{p: p, cfg: cfg, start: p.start, firstDirty: max(p.compactedBelow, p.start), stable: p.stable()}
	// Pass the segments to compaction.Plan, oldest first. Stop at the first one that still gets
	// appends (it is not sealed), has bytes that readers may not see yet, or extends beyond the
	// last stable offset. decision.Segments is how many of them may be compacted.
	decision := compaction.Plan(cfg, now, plan.firstDirty, func(yield func(compaction.Segment) bool) {
		for _, seg := range p.segments[:max(len(p.segments)-1, 0)] {
			if !seg.sealed || seg.visibleSize < seg.size || seg.next > plan.stable.LastStable ||
				!yield(compaction.Segment{Next: seg.next, Size: seg.size, Created: seg.created, MaxTime: seg.lastTimestamp()}) {
				return
			}
		}
	})
	if decision.Due {
		plan.segments, plan.ratio = slices.Clone(p.segments[:decision.Segments]), decision.DirtyRatio
		if p.txns.everUsed() {
			plan.markersIn = slices.Clone(p.segments[decision.Segments:])
		}
	}
	return plan, decision.Due
}

// lastTimestamp returns the time, in ms, from which the segment's age counts:
// its largest record timestamp.
func (g *segment) lastTimestamp() int64 {
	if g.maxTime < 0 {
		return g.created // no record has a timestamp
	}
	return g.maxTime
}

// rollStale rolls the active segment once it is older than
// max.compaction.lag.ms, so that it can be compacted. Kafka rolls only on the
// next append, and so never compacts the last records of an idle topic.
func (p *partition) rollStale(cfg topicconfig.Config) error {
	if cfg.MaxCompactionLagMs == math.MaxInt64 {
		return nil
	}
	p.w.Lock()
	defer p.w.Unlock()
	p.mu.Lock()
	seg, unusableErr := p.last(), p.checkUsableLocked()
	stale := unusableErr == nil && seg != nil && seg.size > 0 && p.clock.ms()-seg.created >= cfg.MaxCompactionLagMs
	p.mu.Unlock()
	if !stale {
		return nil
	}
	if _, err := p.roll(p.clock.ms()); err != nil {
		return err
	}
	p.checkpoints.markDirty(p, 0) // schedules a checkpoint; 0 bytes were appended
	return nil
}

// storeCompactedBelow saves the offset below which the log is compacted. It adds the write to b, a
// batch of changes to the metadata store.
func (p *partition) storeCompactedBelow(b *batch, offset int64) {
	b.set(partitionKey(keyCompactedBelow, p.topic.id, p.index), binary.BigEndian.AppendUint64(nil, uint64(offset)))
}
