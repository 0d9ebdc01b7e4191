package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file has the events that package act sends during a review, and the methods with which it asks whether a copy
// has caught up. Copy.goal holds both the aim (end) and the goal (stable).

// Observed brings what a review has read of the source: the partition's bounds and the topic's cleanup policy. At is
// when the review began. The copy updates its goal, and needs a new check if the bounds hint at a lost tail.
type Observed struct {
	At      time.Time
	Source  cluster.Bounds
	Cleanup Cleanup
}

func (e Observed) apply(c *Copy, now time.Time) Actions {
	c.tombstones.configure(e.Cleanup) // the policy decides whether a gap can have held a tombstone
	c.goal.observe(e.At, e.Source)
	return SourceListed{e.Source}.apply(c, now)
}

// Aimed sets the aim: the copy has caught up once it has copied the offsets below End.
type Aimed struct{ End int64 }

func (e Aimed) apply(c *Copy, _ time.Time) Actions {
	c.goal.aim(e.End)
	return Actions{}
}

// Aim returns the source offset that the copy must reach to have caught up.
func (c *Copy) Aim() int64 { return c.goal.end }

// Goal returns the offset up to which the copy can get for now. It is below the Aim while an open transaction hides
// records.
func (c *Copy) Goal() int64 { return c.goal.stable }

// Behind reports whether the copy has neither stopped nor reached its Aim.
func (c *Copy) Behind() bool { return c.stopped == nil && c.Stored.Next < c.goal.end }

// HeldUp reports whether the copy waits for a transaction on the source that, at the time at, has been open for several
// seconds.
func (c *Copy) HeldUp(at time.Time) bool { return c.stopped == nil && c.goal.heldUp(at, c.Stored.Next) }

// Resumed gives a stopped copy another try. An abandoned copy stays as it is.
type Resumed struct{}

func (Resumed) apply(c *Copy, _ time.Time) Actions {
	if c.State() == Stopped {
		c.stopped = nil
	}
	return Actions{}
}

// Released lets the host copy the application's positions below the offset Below. A review sends it once all mirrors
// have the records that those positions refer to.
type Released struct{ Below int64 }

func (e Released) apply(c *Copy, _ time.Time) Actions {
	c.hold.release(e.Below)
	return Actions{}
}

// Limit returns the first offset that the host must not copy yet. It applies only if held is true, which is the case
// for a partition with an application's positions.
func (c *Copy) Limit() (offset int64, held bool) { return c.hold.limit, c.hold.content == Positions }
