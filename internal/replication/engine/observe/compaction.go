package observe

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file tracks which offsets compaction may have touched. The two sides compact at different times, so a record
// that only one side has at such an offset is no sign of a loss.
//
// The gaps that compaction leaves remain after cleanup.policy has changed to delete, so the state must remember where
// they can be. Each topic has a value for that, the compacted note, which is empty if the topic was never compacted. If
// compaction is turned off when a log ends at 500, a run stores 500 in the note. From then on, only the records from 500
// on must be identical on both sides.

// CompactedBelow returns the source offset below which either side may have compacted the partition, under
// its present cleanup.policy or an earlier one. The topic must have a copy.
func (p *Partition) CompactedBelow() int64 {
	if p.Topic.MayBeCompacted() {
		return math.MaxInt64
	}
	return p.Topic.Stored.CompactedBelow(p.Name.Index) // from the note
}

// CompactedNoteValue returns the value that the compacted note of a copy should have. While either side may
// compact the topic, that is state.StillCompacted. Once both have stopped, it is the source's log end offsets at that
// time. If a request fails, the note keeps its value.
func (c Comparer) CompactedNoteValue(ctx context.Context, topic *Topic) string {
	current := topic.Stored.Notes[state.CompactedNote]
	if topic.SourceConfigs.Value.Effective.Compacts() {
		return state.StillCompacted
	}
	if current != state.StillCompacted || !topic.SourceConfigs.Known() {
		return current
	}
	// The source has stopped compacting since the note was stored. But the target keeps compacting until its own
	// cleanup.policy has changed too.
	target, err := c.Target.DescribeTopic(ctx, topic.Name)
	if err != nil || target.Effective.Compacts() {
		return current
	}
	partitions := topic.Source.Value.Partitions()
	bounds, err := c.Source.Bounds(ctx, partitions)
	if err != nil {
		return current
	}
	ends := make([]int64, len(partitions))
	for i, name := range partitions {
		ends[i] = bounds[name].End
	}
	return state.CompactedUntil(ends) // formats them as the note's value
}
