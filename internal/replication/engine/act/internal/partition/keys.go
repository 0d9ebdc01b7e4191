package partition

import (
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of the search for missed tombstones. If compaction removes a tombstone before it is copied,
// the target keeps a key that the source has deleted. So before the copy passes a gap that may have held one, it stores
// that the partition's keys are unknown. Package keys later compares the keys of both sides, and reports the result
// here. If any differ, the partition is stale. Machine.tombstones holds what this run knows of all that.

// CompactionNoted says that either side may have compacted the offsets below Below, under its present cleanup.policy or
// an earlier one. Each review sends it.
type CompactionNoted struct{ Below int64 }

func (e CompactionNoted) apply(c *Machine, _ time.Time) Actions {
	c.tombstones.noteCompaction(e.Below)
	return Actions{}
}

// CompactedBelow returns the offset of the last CompactionNoted.
func (c *Machine) CompactedBelow() int64 { return c.tombstones.compactedBelow }

// entriesBeforeMoving returns the entries that the host must store before the position moves on. gap is true if the
// position is about to move over a gap. There are entries only if that gap may have held a tombstone.
func (c *Machine) entriesBeforeMoving(now time.Time, gap bool) []state.Entry {
	if gap && c.tombstones.mayHideTombstone(now, c.Stored) {
		return c.suspectKeys(c.source.lastStable) // the end of the backlog, as far as the copy has seen it
	}
	return nil
}

// suspectKeys notes that the keys must be compared, for example because a tombstone may have been missed. below is the
// source offset that a following run must reach first. suspectKeys returns the entry that marks the keys as unknown for
// later runs. It returns none if they are unknown or stale already.
func (c *Machine) suspectKeys(below int64) []state.Entry {
	c.tombstones.suspect(below)
	if c.Stored.HasStaleKeys || c.Stored.KeysUnknown() {
		return nil
	}
	return c.entriesForUnknownKeys()
}

// entriesForUnknownKeys returns the entry that marks the partition's keys as unknown. The state topic uses one type of
// entry, KeyStatus, in both directions: without a time it marks the keys as unknown, and with a time as known again.
func (c *Machine) entriesForUnknownKeys() []state.Entry {
	return []state.Entry{&state.KeyStatus{Partition: c.Name()}}
}

// KeyComparisonDue reports whether package keys should compare the keys now. That is so if all of these hold:
//
//   - The copy has not stopped, and its source is checked.
//   - The copy has reached its readable aim, so that a single comparison covers all gaps in the backlog.
//   - If the run follows the source, the copy has also reached the end of the backlog in which it last suspected a gap
//     (suspectBelow). The aim is not enough there, because such a run may have passed it long ago.
//   - No comparison is under way, and either the keys are unknown, or the partition is stale and this run has not
//     compared it yet (needsComparison).
func (c *Machine) KeyComparisonDue(following bool) bool {
	if following && c.Stored.SourcePosition < c.tombstones.suspectBelow {
		return false
	}
	return c.CheckedAndRunning() && c.StoppedOrCaughtUp() && c.tombstones.needsComparison(c.Stored)
}

// FollowsLogStart reports whether the target will also delete the records below the source's log start offset. A mirror
// always does, and a translated copy does if the topic's cleanup.policy includes delete. If so, the comparison can
// ignore a key that the target has only in those records, because it is about to disappear there too.
func (c *Machine) FollowsLogStart() bool { return c.tombstones.cleanup.Deletes || c.IsMirror() }

// ComparingKeys says that package keys has begun to compare the records that are copied so far. It reports the end with
// KeysCompared or KeysNotCompared.
type ComparingKeys struct{}

func (ComparingKeys) apply(c *Machine, _ time.Time) Actions {
	c.tombstones.beginComparison()
	return Actions{}
}

// KeysCompared is the result of a comparison. DifferentCount counts the keys whose latest value differs, or that only
// one side has. If there are none, the keys are known again, unless the copy has suspected another gap meanwhile.
type KeysCompared struct{ DifferentCount int64 }

func (e KeysCompared) apply(c *Machine, now time.Time) Actions {
	covered := c.tombstones.completeComparison() // false if another gap was suspected meanwhile
	switch {
	case e.DifferentCount > 0:
		return Actions{Entries: []state.Entry{&state.Stale{Partition: c.Name()}}}
	case !covered:
		return Actions{Entries: c.entriesForUnknownKeys()}
	}
	return Actions{Entries: []state.Entry{&state.KeyStatus{Partition: c.Name(), KnownAtMs: now.UnixMilli()}}}
}

// KeysNotCompared says that a comparison has failed with Err. If Err is nil, the result was discarded because the
// target has changed meanwhile. In both cases the keys still need a comparison.
type KeysNotCompared struct{ Err error }

func (e KeysNotCompared) apply(c *Machine, now time.Time) Actions {
	c.tombstones.cancelComparison()
	if e.Err == nil {
		return Actions{}
	}
	return c.tolerate(now, ofSource(fmt.Errorf("its keys cannot be compared: %w", e.Err)))
}
