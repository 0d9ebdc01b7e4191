package iggy

import (
	"cmp"
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// Compaction is the section "iggy.compaction": the resources for compacting topics whose
// cleanup.policy includes "compact".
type Compaction struct {
	// Interval is the interval between checks for partitions that are due for compaction
	// or have segments to delete (default 15s; minimum 100ms).
	Interval time.Duration `config:"interval"`
	// Memory is the maximum size of the table of record keys that one compaction pass
	// builds, at 64 bytes per key (default 128MiB; minimum 64KiB). Keys that do not fit
	// are left for the next pass. The lists of hidden offsets of all partitions may take
	// another quarter of this.
	Memory int64 `config:"memory"`
	// Rate is the maximum number of bytes per second that compaction reads from Iggy
	// (default 64MiB; 0: unlimited).
	Rate int64 `config:"rate_bytes,zero"`
	// Rewrite says whether new compacted topics with retention.bytes or in the batch format get iggy.rewrite=true,
	// which frees their disk space: auto, always or never (default auto: on a cluster, only those with retention.bytes).
	Rewrite string `config:"rewrite"`
}

func defaultCompaction() Compaction {
	return Compaction{Interval: 15 * time.Second, Memory: 128 << 20, Rate: 64 << 20, Rewrite: rewritings[0]}
}

// rewritings are the values of iggy.compaction.rewrite. An empty value means the first.
var rewritings = []string{string(catalog.RewriteAuto), string(catalog.RewriteAlways), string(catalog.RewriteNever)}

// startCleanup runs compaction, retention and the audit of log starts in the background, until the store closes. Each
// has its own goroutine, because a compaction pass can take much longer than retention may wait. It also keeps the
// estimate of the server's clock current, which they need.
func (s *Store) startCleanup() {
	c, e := s.newCleaner(), retention.New(s.opts.Now, s.log)
	s.tasks.Repeat(cmp.Or(s.cfg.Compaction.Interval, defaultCompaction().Interval), func(ctx context.Context) { s.compact(ctx, c) })
	s.tasks.Repeat(retention.Interval, func(ctx context.Context) { s.retain(ctx, e) })
	s.tasks.Repeat(retention.Interval, func(ctx context.Context) {
		if s.Healthy(ctx) == nil {
			s.logs.AuditStarts(driver.WithCause(ctx, driver.CauseRetention))
		}
	})
	s.tasks.Repeat(clock.Interval, func(ctx context.Context) { _ = s.clock.Sync(ctx) }) // after an error, the old estimate stays
}

func (s *Store) newCleaner() *cleaner.Cleaner {
	memory := cmp.Or(s.cfg.Compaction.Memory, defaultCompaction().Memory)
	return cleaner.New(cleaner.Options{
		MaxKeys: int(memory / compaction.BytesPerKey), MaxStateBytes: memory / 4, Rate: s.cfg.Compaction.Rate,
		KeepBytes: s.opts.keepBytes, Now: s.opts.Now, Log: s.log,
	})
}

// readyForCleanup reports whether a round of compaction or retention should run now. The store must be healthy, lead
// partitions of a topic whose cleanup.policy it applies, and know the server's time. It also refreshes the topics,
// because a native client may have changed a topic's retention.
func (s *Store) readyForCleanup(ctx context.Context) bool {
	if s.Healthy(ctx) != nil {
		return false
	}
	for t := range s.logs.Topics() {
		if t.Managed && len(t.Partitions) > 0 {
			return s.clock.Confirm(ctx) && s.refreshTotals(ctx) == nil
		}
	}
	return false
}

// compact runs one round of compaction, for the partitions that this gateway leads.
func (s *Store) compact(ctx context.Context, c *cleaner.Cleaner) {
	if !s.readyForCleanup(ctx) {
		return
	}
	var partitions []cleaner.Partition
	for t := range s.logs.Topics() {
		if !t.Managed {
			continue
		}
		for _, p := range t.Partitions {
			if !p.Maintainable() {
				continue
			}
			partitions = append(partitions, cleaner.Partition{
				ID: p.ID, Topic: t.Info.Name, Log: p.ForCleaner(), Rewriter: p.ForRewrites(),
				// A round can take long, so the cleaner asks for the settings again while it works.
				Settings: func() cleaner.Settings {
					now := p.Topic()
					if now == nil {
						return cleaner.Settings{RetentionMs: -1, RetentionBytes: -1, Deleted: true}
					}
					limits := now.Limits()
					return cleaner.Settings{
						Config: now.Info.Config, SegmentSize: s.catalog.DeletableSegmentSize(now),
						RetentionMs: limits.Ms, RetentionBytes: limits.Bytes, Deleted: now.Deleting,
					}
				},
			})
		}
	}
	c.Round(ctx, partitions)
}

// retain runs one round of retention.
func (s *Store) retain(ctx context.Context, e *retention.Enforcer) {
	if !s.readyForCleanup(ctx) {
		return
	}
	var topics []retention.Topic
	for t := range s.logs.Topics() {
		if len(t.Partitions) == 0 {
			continue
		}
		topic := retention.Topic{
			Partitions: make([]retention.Log, t.Info.Partitions),
			ID:         t.Info.ID, Name: t.Info.Name, Limits: t.Limits(),
			Usage: func(ctx context.Context) ([]retention.Usage, error) { return s.catalog.Usage(ctx, t.Topic) },
		}
		topic.Messages, topic.Bytes = t.Totals()
		for _, p := range t.Partitions {
			if p.Maintainable() && !p.Rewritten() {
				topic.Partitions[p.ID.Index] = p.ForRetention()
			}
		}
		topics = append(topics, topic)
	}
	e.Round(driver.WithCause(ctx, driver.CauseRetention), topics)
}
