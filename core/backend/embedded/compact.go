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

// Compaction is the section "storage.compaction": what the compaction of topics
// with "compact" in their cleanup.policy may take.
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
	leastCompactionInterval = 100 * time.Millisecond
	leastCompactionMemory   = 64 << 10
)

func defaultCompaction() Compaction {
	return Compaction{Interval: 15 * time.Second, Memory: 128 << 20, Rate: 64 << 20}
}

func (c Compaction) validate() error {
	var faults []error
	if c.Interval < leastCompactionInterval {
		faults = append(faults, errors.New("storage.compaction.interval: must be at least 100ms"))
	}
	if c.Memory < leastCompactionMemory {
		faults = append(faults, errors.New("storage.compaction.memory: must be at least 65536"))
	}
	if c.Rate < 0 {
		faults = append(faults, errors.New("storage.compaction.rate_bytes: must not be negative; 0 means unlimited"))
	}
	return errors.Join(faults...)
}

// compactor is the goroutine that compacts.
type compactor struct {
	*logStorage
	topics   *topicTable
	replacer *segmentReplacer
	limits   Compaction
	keyLimit int // how many keys a pass knows at a time

	told time.Time // when a failure was last logged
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

// round compacts all partitions that need it, the dirtiest first. An error of one
// does not stop the others.
func (c *compactor) round(ctx context.Context) {
	var all []dirt
	for _, t := range c.topics.all() {
		cfg := t.info.Load().Config
		if !cfg.Compact {
			continue
		}
		for _, p := range *t.partitions.Load() {
			c.tell(p, p.rollStale(cfg))
			if d, ok := p.dirt(cfg, c.clock.ms()); ok {
				all = append(all, d)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b dirt) int { return cmp.Compare(b.ratio, a.ratio) })
	for _, d := range all {
		if ctx.Err() != nil || c.disk.room() != nil {
			return
		}
		c.tell(d.p, c.compact(ctx, d))
	}
}

// tell logs why a partition could not be compacted. Damage ends its compaction until
// the next start; everything else is tried again, and told once a minute.
func (c *compactor) tell(p *partition, err error) {
	switch {
	case err == nil, errors.Is(p.checkUsable(), backend.ErrUnknownTopic), errors.Is(err, context.Canceled), errors.Is(err, errGone):
	case invalid(err), errors.Is(err, record.ErrInvalid):
		p.uncompactable = true
		p.logger().Error("compaction disabled for partition: corrupt or invalid batch; reads continue", cause(err))
	case time.Since(c.told) >= time.Minute:
		c.told = time.Now()
		p.logger().Warn("compaction failed; will retry", cause(err))
	}
}

// dirt is what there is to compact in a partition.
type dirt struct {
	p     *partition
	cfg   topicconfig.Config
	start int64 // of the log
	from  int64 // before it the log is compacted
	// segments are all that may be rewritten, compacted ones included.
	segments []*segment
	ratio    float64 // of bytes not compacted to all that may be rewritten
	// stable tells the outcome of every transaction in segments.
	stable backend.Stable
	// markersIn are the later segments, if they may hold markers of those transactions.
	markersIn []*segment
}

// dirt looks for what is to be compacted at a time, by the rules of Kafka's cleaner:
// never the segment that is written to or one beyond the last stable offset, nothing
// below min.compaction.lag.ms, and only when there is enough of it or
// max.compaction.lag.ms has passed.
func (p *partition) dirt(cfg topicconfig.Config, now int64) (dirt, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.usable() != nil || p.uncompactable {
		return dirt{}, false
	}
	if p.clean > p.next {
		p.clean = 0 // what it knew of has been lost
	}
	d := dirt{p: p, cfg: cfg, start: p.start, from: max(p.clean, p.start), stable: p.stable()}
	work := compaction.Plan(cfg, now, d.from, func(yield func(compaction.Segment) bool) {
		for _, g := range p.segments[:max(len(p.segments)-1, 0)] {
			if !g.sealed || g.visible < g.size || g.next > d.stable.LastStable ||
				!yield(compaction.Segment{Next: g.next, Size: g.size, Created: g.created, MaxTime: g.stamp()}) {
				return
			}
		}
	})
	if work.Due {
		d.segments, d.ratio = slices.Clone(p.segments[:work.Segments]), work.DirtyRatio
		if p.txns.logged() {
			d.markersIn = slices.Clone(p.segments[work.Segments:])
		}
	}
	return d, work.Due
}

// stamp is how old the segment's records are: the time of the latest, in ms.
func (g *segment) stamp() int64 {
	if g.maxTime < 0 {
		return g.created // no record has a time
	}
	return g.maxTime
}

// rollStale begins a new segment when max.compaction.lag.ms wants the present one to
// be compacted. Kafka does that with the next append only, so that the last records of
// a topic that nobody writes to any more stay as they are.
func (p *partition) rollStale(cfg topicconfig.Config) error {
	if cfg.MaxCompactionLagMs == math.MaxInt64 {
		return nil
	}
	p.w.Lock()
	defer p.w.Unlock()
	p.mu.Lock()
	g, unusable := p.last(), p.usable()
	stale := unusable == nil && g != nil && g.size > 0 && p.clock.ms()-g.created >= cfg.MaxCompactionLagMs
	p.mu.Unlock()
	if !stale {
		return nil
	}
	if _, err := p.roll(p.clock.ms()); err != nil {
		return err
	}
	p.checkpoints.note(p, 0)
	return nil
}

// setClean adds to a batch how far the log is compacted.
func (p *partition) setClean(b *batch, offset int64) {
	b.set(partitionKey(keyClean, p.topic.id, p.index), binary.BigEndian.AppendUint64(nil, uint64(offset)))
}
