package partition

import (
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of the search for missed tombstones, which tombstones.go explains.

// CompactionNoted says below which offset either side may have compacted, under any cleanup.policy so far.
type CompactionNoted struct{ Below int64 }

func (e CompactionNoted) apply(c *Copy, _ time.Time) Actions {
	c.tombstones.noteCompaction(e.Below)
	return Actions{}
}

// CompactedBelow returns the offset of the last CompactionNoted.
func (c *Copy) CompactedBelow() int64 { return c.tombstones.compactedBelow }

// beforePassing returns the entries that must be stored before the copy passes offsets, with or without a gap.
func (c *Copy) beforePassing(now time.Time, gap bool) []state.Entry {
	if gap && c.tombstones.mayHideTombstone(now, c.Stored) {
		return c.suspectKeys(c.source.stable)
	}
	return nil
}

// suspectKeys returns the entries that make this or a later run compare the keys.
func (c *Copy) suspectKeys(below int64) []state.Entry {
	c.tombstones.suspect(below)
	if c.Stored.Stale || c.Stored.KeysUnknown() {
		return nil
	}
	return c.keysUnknown()
}

// keysUnknown returns the entry that marks the partition's keys as unknown: a CaughtUp without a time.
func (c *Copy) keysUnknown() []state.Entry {
	return []state.Entry{&state.CaughtUp{Partition: c.Name()}}
}

// KeysDue reports whether the keys should be compared now. A run that follows is always beyond its goal, so it also
// waits for the end of the backlog in which it has found the gap. That may well have more gaps.
func (c *Copy) KeysDue(follow bool) bool {
	if follow && c.Stored.Next < c.tombstones.suspectBelow {
		return false
	}
	return c.Active() && c.Done() && c.tombstones.needsComparison(c.Stored)
}

// FollowsLogStart reports whether the target will delete the records below the source's log start offset too.
// A key that only those have is no missed tombstone.
func (c *Copy) FollowsLogStart() bool { return c.tombstones.cleanup.Deletes || c.IsMirror() }

// ComparingKeys says that a comparison of all that is copied has begun. KeysCompared or KeysNotCompared ends it.
type ComparingKeys struct{}

func (ComparingKeys) apply(c *Copy, _ time.Time) Actions {
	c.tombstones.beginComparison()
	return Actions{}
}

// KeysCompared has the number of keys whose latest value differs, or that only one side has.
type KeysCompared struct{ Different int64 }

func (e KeysCompared) apply(c *Copy, now time.Time) Actions {
	covered := c.tombstones.completeComparison()
	switch {
	case e.Different > 0:
		return Actions{Store: []state.Entry{&state.Stale{Partition: c.Name()}}}
	case !covered:
		return Actions{Store: c.keysUnknown()}
	}
	return Actions{Store: []state.Entry{&state.CaughtUp{Partition: c.Name(), Time: now.UnixMilli()}}}
}

// KeysNotCompared says that a comparison has failed or, without an error, that its result is out of date.
type KeysNotCompared struct{ Err error }

func (e KeysNotCompared) apply(c *Copy, now time.Time) Actions {
	c.tombstones.cancelComparison()
	if e.Err == nil {
		return Actions{}
	}
	return c.tolerate(now, ofSource(fmt.Errorf("its keys cannot be compared: %w", e.Err)))
}
