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
		return c.suspectKeys(c.source.stable) // the end of the backlog, as far as the copy has seen it
	}
	return nil
}

// suspectKeys notes that the keys must be compared, for example because a tombstone may have been missed. below is the
// source offset that a following run must reach first. suspectKeys returns the entry that marks the keys as unknown for
// later runs. It returns none if they are unknown or stale already.
func (c *Copy) suspectKeys(below int64) []state.Entry {
	c.tombstones.suspect(below)
	if c.Stored.Stale || c.Stored.KeysUnknown() {
		return nil
	}
	return c.keysUnknown()
}

// keysUnknown returns the entry that marks the partition's keys as unknown. The state topic uses one type of entry,
// CaughtUp, in both directions: without a time it marks the keys as unknown, and with a time as known again.
func (c *Copy) keysUnknown() []state.Entry {
	return []state.Entry{&state.CaughtUp{Partition: c.Name()}}
}

// KeysDue reports whether package keys should compare the keys now. That is so if all of these hold:
//
//   - The copy has not stopped, and its source is checked (Active).
//   - The copy has reached its goal (Done), so that a single comparison covers all gaps in the backlog.
//   - If the run follows the source (follow), the copy has also reached the end of the backlog in which it last
//     suspected a gap (suspectBelow). The goal is not enough there, because such a run may have passed it long ago.
//   - No comparison is under way, and either the keys are unknown, or the partition is stale and this run has not
//     compared it yet (needsComparison).
func (c *Copy) KeysDue(follow bool) bool {
	if follow && c.Stored.Next < c.tombstones.suspectBelow {
		return false
	}
	return c.Active() && c.Done() && c.tombstones.needsComparison(c.Stored)
}

// FollowsLogStart reports whether the target will also delete the records below the source's log start offset. A mirror
// always does, and a translated copy does if the topic's cleanup.policy includes delete. If so, the comparison can
// ignore a key that the target has only in those records, because it is about to disappear there too.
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
