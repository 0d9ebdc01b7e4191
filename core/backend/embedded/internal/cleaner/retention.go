package cleaner

import (
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/topics/recordage"
)

// Retention removes records from the front of the logs, for retention.ms,
// retention.bytes and DeleteRecords.
type Retention struct {
	Meta   *kv.DB
	Log    *zap.Logger
	Now    func() time.Time
	Topics *topics.Table
}

// Apply enforces the retention of all topics, and expires idle producers.
func (r *Retention) Apply() {
	if r.Meta.Failure() != nil {
		return
	}
	now := r.Now().UnixMilli()
	for _, t := range r.Topics.All() {
		cfg := t.Info().Config
		for _, p := range t.Logs() {
			if err := applyTo(p, cfg, now); err != nil {
				p.ID().Logger(r.Log).Warn("retention failed; will retry", storeerr.Field(err))
			}
		}
	}
}

// applyTo drops whole segments from the front of the log. That includes the active segment, if all of
// its records have expired or are below the log start offset.
func applyTo(p *partition.Log, cfg topicconfig.Config, now int64) error {
	p.ExpireProducers(now)
	return p.DropOldest(func(log segment.Snapshot) int { return countDroppable(log, cfg, now) })
}

// lastWrite returns when a segment got its last batch, in Unix ms. After a start that is its file's time, but a file
// that was copied is younger than its records. So it is at most the creation of the next segment.
func lastWrite(segments []segment.Segment, i int) int64 {
	if i+1 == len(segments) {
		return segments[i].Written
	}
	return min(segments[i].Written, segments[i+1].Created)
}

// countDroppable returns the number of leading segments that can be dropped.
func countDroppable(log segment.Snapshot, cfg topicconfig.Config, now int64) int {
	total := segment.SizeOf(log.Segments)
	for i, g := range log.Segments {
		tooOld := recordage.Expired(cfg.RetentionMs, now-g.LastTimestamp(), now-lastWrite(log.Segments, i))
		overSize := cfg.RetentionBytes >= 0 && total-g.Size >= cfg.RetentionBytes
		// Retention does not apply to a mirror, a copy of another cluster's topic. Its log start
		// offset follows that of the original.
		expired := cfg.Delete && cfg.MirrorSource == "" && (tooOld || overSize)
		belowStart := g.Next <= log.Start
		due := expired || belowStart
		if !due || !g.Droppable() {
			return i
		}
		total -= g.Size
	}
	return len(log.Segments)
}

// DeleteRecords advances the log start offset to before, deletes the segments that are entirely
// below it, and returns the resulting log start offset. source is empty for a client's request.
// Clients may not delete records from a mirror, which is a copy of another cluster's topic. Only
// the task that fills the mirror may do so, and it passes the other cluster as source.
func (r *Retention) DeleteRecords(id backend.Partition, before int64, source string) (int64, error) {
	r.Topics.Pin() // the topic's deletion could otherwise miss the key that MoveStart writes
	p, err := r.Topics.Partition(id)
	if err != nil {
		r.Topics.Unpin()
		return -1, err
	}
	start, moved, err := p.MoveStart(before, source)
	r.Topics.Unpin()
	if !moved {
		return start, err
	}
	if err := applyTo(p, topicconfig.Config{}, r.Now().UnixMilli()); err != nil { // an empty config drops only segments below the log start
		p.ID().Logger(r.Log).Warn("cannot delete the segment files of deleted records; retention will retry", storeerr.Field(err))
	}
	return start, nil
}
