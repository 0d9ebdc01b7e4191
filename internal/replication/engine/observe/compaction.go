package observe

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file tracks which offsets compaction may have touched. The two sides compact at different times, so a record
// that only one side has at such an offset is no sign of a loss.
//
// The gaps that compaction leaves remain after cleanup.policy has changed to delete, so the state must remember it.
// Each topic has a note for that, named state.CompactedNote. Comparer.CompactedNoteValue computes its value, and a run
// stores it. The note is empty for a topic that was never compacted. If compaction is turned off when a log ends at
// 500, CompactedBelow returns 500 from then on, and only the records from 500 on must be identical on both sides.

// CompactedBelow returns the source offset below which either side may have compacted the partition, under
// its present cleanup.policy or an earlier one. The topic must have a copy.
func (p *Partition) CompactedBelow() int64 {
	if p.Topic.MayBeCompacted() {
		return math.MaxInt64
	}
	return p.Topic.Stored.CompactedBelow(p.Name.Index) // from the note
}

// CompactedNoteValue returns the value that the note state.CompactedNote of a copy should have. While either side may
// compact the topic, that is state.StillCompacted. Once both have stopped, it is the source's log end offsets at that
// time. If a request fails, the note keeps its value.
func (c Comparer) CompactedNoteValue(ctx context.Context, t *Topic) string {
	noted := t.Stored.Notes[state.CompactedNote]
	if t.SourceConfigs.Value.Effective.Compacts() {
		return state.StillCompacted
	}
	if noted != state.StillCompacted || !t.SourceConfigs.Known() {
		return noted
	}
	// The source has stopped compacting since the note was stored. But the target keeps compacting until its own
	// cleanup.policy has changed too.
	target, err := c.Target.DescribeTopic(ctx, t.Name)
	if err != nil || target.Effective.Compacts() {
		return noted
	}
	partitions := t.Source.Value.Partitions()
	bounds, err := c.Source.Bounds(ctx, partitions)
	if err != nil {
		return noted
	}
	ends := make([]int64, len(partitions))
	for i, name := range partitions {
		ends[i] = bounds[name].End
	}
	return state.CompactedUntil(ends) // formats them as the note's value
}
