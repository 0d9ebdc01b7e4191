package compaction

import (
	"iter"
	"math"

	"github.com/iggykafka/gateway/core/topicconfig"
)

// Segment is a run of records that receives no more appends. Times are in ms since
// the epoch.
type Segment struct {
	// Next is the offset after its last record.
	Next int64
	// Size is the number of bytes that consumers still get from it.
	Size int64
	// Created is when its first record was appended.
	Created int64
	// MaxTime is its largest record timestamp.
	MaxTime int64
}

// Work is what there is to compact in a partition.
type Work struct {
	// Segments is the number of leading segments that may be compacted.
	Segments int
	// End is the offset after the last of them.
	End int64
	// DirtyRatio is the share of their bytes that is not compacted yet.
	DirtyRatio float64
	// Due is set if a pass should run now.
	Due bool
}

// Plan applies the rules of Kafka's cleaner to a log that is compacted before from.
// Nothing younger than min.compaction.lag.ms is compacted. A pass is due when
// min.cleanable.dirty.ratio is exceeded or max.compaction.lag.ms has passed.
//
// segments starts at the log start and ends before the active segment.
func Plan(cfg topicconfig.Config, now, from int64, segments iter.Seq[Segment]) Work {
	var (
		w          Work
		all, dirty int64
		late       bool
	)
	for g := range segments {
		if g.Next > from {
			if cfg.MinCompactionLagMs > 0 && now-g.MaxTime < cfg.MinCompactionLagMs {
				break
			}
			dirty += g.Size
			late = late || now-g.Created > cfg.MaxCompactionLagMs
		}
		all += g.Size
		w.Segments, w.End = w.Segments+1, g.Next
	}
	if dirty > 0 {
		w.DirtyRatio = float64(dirty) / float64(all)
		w.Due = late || w.DirtyRatio > cfg.MinCleanableRatio
	}
	return w
}

// SegmentMs returns how long a segment receives appends (KIP-354).
func SegmentMs(cfg *topicconfig.Config) int64 {
	if cfg.Compact {
		return min(cfg.SegmentMs, cfg.MaxCompactionLagMs)
	}
	return cfg.SegmentMs
}

// DeleteHorizon returns the time from which a tombstone may be removed, if a pass
// first kept it at now (KIP-534). The delay lets a consumer that has read a key's
// value reach the tombstone too.
func DeleteHorizon(cfg *topicconfig.Config, now int64) int64 {
	return now + min(cfg.DeleteRetentionMs, math.MaxInt64-now)
}
