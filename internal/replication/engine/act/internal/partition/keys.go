package partition

import (
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of the search for missed tombstones. If compaction removes a tombstone before it is copied,
// the target keeps a key that the source has deleted. So before the copy passes a gap that may have held one, it stores
// that the partition's keys are unknown. Package keys later compares the keys of both sides, and reports the result
// here. If any differ, the partition is stale. Copy.tombstones holds what this run knows of all that.

// CompactionNoted says that either side may have compacted the offsets below Below, under its present cleanup.policy or
// an earlier one. Each review sends it.
type CompactionNoted struct{ Below int64 }

func (e CompactionNoted) apply(c *Copy, _ time.Time) Actions {
	c.tombstones.noteCompaction(e.Below)
	return Actions{}
}

// CompactedBelow returns the offset of the last CompactionNoted.
func (c *Copy) CompactedBelow() int64 { return c.tombstones.compactedBelow }

// beforePassing returns the entries that the host must store before the position moves on. gap is true if the position
// is about to move over a gap. There are entries only if that gap may have held a tombstone.
func (c *Copy) beforePassing(now time.Time, gap bool) []state.Entry {
	if gap && c.tombstones.mayHideTombstone(now, c.Stored) {
		return c.suspectKeys(c.source.stable)
	}
	return nil
}

// suspectKeys notes that the keys must be compared once the copy has reached the offset below. It returns the entry
// that tells later runs so, unless the stored state calls for a comparison already.
func (c *Copy) suspectKeys(below int64) []state.Entry {
	c.tombstones.suspect(below)
	if c.Stored.Stale || c.Stored.KeysUnknown() {
		return nil
	}
	return c.keysUnknown()
}

// keysUnknown returns the entry that marks the partition's keys as unknown. In the state topic, that is written as a
// CaughtUp entry without a time. One with a time says that the keys are known again.
func (c *Copy) keysUnknown() []state.Entry {
	return []state.Entry{&state.CaughtUp{Partition: c.Name()}}
}

// KeysDue reports whether package keys should compare the keys now, which it does only after the copy has reached its
// goal. follow is true if the run follows the source. Such a run has passed its goal long ago, so it also waits until
// it has copied the backlog in which it found the gap. That backlog may have more gaps, and one comparison then covers
// them all.
func (c *Copy) KeysDue(follow bool) bool {
	if follow && c.Stored.Next < c.tombstones.suspectBelow { // the offset that suspectKeys was last given
		return false
	}
	// The copy must be running with a checked source (Active), and at its goal (Done). The keys need a comparison if
	// none is under way, and they are unknown, or stale and not yet compared by this run.
	return c.Active() && c.Done() && c.tombstones.needsComparison(c.Stored)
}

// FollowsLogStart reports whether the target will also delete the records below the source's log start offset. If so, a
// key that occurs only in those records is no sign of a missed tombstone.
// A mirror always does that, and a translated copy does if the topic's cleanup.policy includes delete.
func (c *Copy) FollowsLogStart() bool { return c.tombstones.cleanup.Deletes || c.IsMirror() }

// ComparingKeys says that package keys has begun to compare the records that are copied so far. It reports the end with
// KeysCompared or KeysNotCompared.
type ComparingKeys struct{}

func (ComparingKeys) apply(c *Copy, _ time.Time) Actions {
	c.tombstones.beginComparison()
	return Actions{}
}

// KeysCompared is the result of a comparison. Different counts the keys whose latest value differs, or that only one
// side has. If there are none, the keys are known again, unless the copy has suspected another gap meanwhile.
type KeysCompared struct{ Different int64 }

func (e KeysCompared) apply(c *Copy, now time.Time) Actions {
	covered := c.tombstones.completeComparison() // false if another gap was suspected meanwhile
	switch {
	case e.Different > 0:
		return Actions{Store: []state.Entry{&state.Stale{Partition: c.Name()}}}
	case !covered:
		return Actions{Store: c.keysUnknown()}
	}
	return Actions{Store: []state.Entry{&state.CaughtUp{Partition: c.Name(), Time: now.UnixMilli()}}}
}

// KeysNotCompared says that a comparison has failed with Err. If Err is nil, the result was discarded because the
// target has changed meanwhile. In both cases the keys still need a comparison.
type KeysNotCompared struct{ Err error }

func (e KeysNotCompared) apply(c *Copy, now time.Time) Actions {
	c.tombstones.cancelComparison()
	if e.Err == nil {
		return Actions{}
	}
	return c.tolerate(now, ofSource(fmt.Errorf("its keys cannot be compared: %w", e.Err)))
}
