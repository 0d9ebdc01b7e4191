package observe

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file compares a compacted partition with its copy. The two sides compact at different times, so their records
// cannot be compared offset by offset. What must agree is the latest value of each key. The typical difference is a
// tombstone that the source has removed before it was copied, so that the target keeps a deleted key.

// CopiedRange is the part of a partition that was copied: the source's offsets below SourcePosition, and the
// target's below TargetEnd.
type CopiedRange struct {
	Source, Target            cluster.Ref
	SourcePosition, TargetEnd int64
}

// KeyDifference says how the latest values of a compacted partition's keys differ.
type KeyDifference struct {
	// OnlyOnTargetCount counts the keys that only the target has. LastOnlyOnTargetOffset is the highest target offset
	// among them.
	OnlyOnTargetCount, LastOnlyOnTargetOffset int64
	// MissingOrChangedCount counts the keys that the target lacks, or has with another value.
	MissingOrChangedCount int64
	// LaterOnSourceCount counts the differing keys for which the source's last record has a higher offset than the
	// target's. It has a meaning only for a mirror.
	LaterOnSourceCount int64
	// SourceStart is the source's log start offset, which is read after the records. It stays 0 if no key differs.
	SourceStart int64
}

// maxKeys bounds the memory of a comparison to about 100 MB. A partition with more keys is compared in several parts.
const maxKeys = 1 << 21

// CompareKeys reads a partition on both sides, and compares the latest value of each key, which is what an application
// would load from it. It ignores a key that has a newer record beyond the range on either side, because compaction may
// then have removed the key's records within the range.
func (c Comparer) CompareKeys(ctx context.Context, copied CopiedRange) (difference KeyDifference, _ error) {
	allKeys := keyShard{limit: maxKeys}
	// A scan can read a key's value, and then miss its tombstone if that expires before the scan reaches it. The key then
	// seems to differ. So if any key differs, the comparison is repeated, and only the second result counts.
	for range 2 {
		difference = KeyDifference{}
		err := c.compareShard(ctx, copied, allKeys, &difference)
		if err != nil || difference.OnlyOnTargetCount+difference.MissingOrChangedCount == 0 {
			return difference, err
		}
	}
	return difference, nil
}

// LeftoverCount returns the number of keys that the target keeps although the source has deleted them. If the target
// has retention, and all those keys lie below the source's log start offset, it is going to delete them too, and the
// result is 0.
func (d KeyDifference) LeftoverCount(ctx context.Context, log *state.Log, p cluster.Partition, hasRetention bool) (int64, error) {
	if !hasRetention {
		return d.OnlyOnTargetCount, nil
	}
	startOnTarget, copyHasReachedIt, err := log.Translate(ctx, p, d.SourceStart)
	if !copyHasReachedIt { // either Translate has failed, or all copied keys lie below the source's start
		return 0, err
	}
	return d.leftoverCountFrom(startOnTarget), nil
}

func (d KeyDifference) leftoverCountFrom(startOnTarget int64) int64 {
	if d.LastOnlyOnTargetOffset < startOnTarget {
		return 0
	}
	return d.OnlyOnTargetCount
}
