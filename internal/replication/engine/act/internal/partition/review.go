package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file has the events that package act sends during a review, and the methods with which it asks whether a copy
// has caught up.

// Observed brings what a review has read of the source: the partition's bounds and the topic's cleanup policy. At is
// when the review began. The copy updates its aim, and needs a new check if the bounds hint at a lost tail.
type Observed struct {
	At      time.Time
	Source  cluster.Bounds
	Cleanup Cleanup
}

func (e Observed) apply(c *Machine, now time.Time) Actions {
	c.tombstones.configure(e.Cleanup) // the policy decides whether a gap can have held a tombstone
	c.aim.observe(e.At, e.Source)
	return SourceListed{e.Source}.apply(c, now)
}

// Aimed sets the aim: the copy has caught up once it has copied the offsets below End.
type Aimed struct{ End int64 }

func (e Aimed) apply(c *Machine, _ time.Time) Actions {
	c.aim.set(e.End)
	return Actions{}
}

// Aim returns the source offset that the copy must reach to have caught up.
func (c *Machine) Aim() int64 { return c.aim.end }

// ReadableAim returns the offset up to which the copy can get for now. It is below the Aim while an open transaction hides
// records.
func (c *Machine) ReadableAim() int64 { return c.aim.readableEnd }

// ShortOfAim reports whether the copy has neither stopped nor reached its Aim.
func (c *Machine) ShortOfAim() bool { return c.stopErr == nil && c.Stored.SourcePosition < c.aim.end }

// WaitsForTransaction reports whether the copy waits for a transaction on the source that, at the time at, has been
// open for several seconds.
func (c *Machine) WaitsForTransaction(at time.Time) bool {
	return c.stopErr == nil && c.aim.waitsForTransaction(at, c.Stored.SourcePosition)
}

// Resumed gives a stopped copy another try. An abandoned copy stays as it is.
type Resumed struct{}

func (Resumed) apply(c *Machine, _ time.Time) Actions {
	if c.State() == Stopped {
		c.stopErr = nil
	}
	return Actions{}
}

// Released lets the host copy the application's checkpoints below the offset Below. A review sends it once all mirrors
// have the records that those checkpoints refer to.
type Released struct{ Below int64 }

func (e Released) apply(c *Machine, _ time.Time) Actions {
	c.hold.release(e.Below)
	return Actions{}
}

// CheckpointLimit returns the first offset that the host must not copy yet. It applies only if held is true, which is
// the case for a partition with an application's checkpoints.
func (c *Machine) CheckpointLimit() (offset int64, held bool) {
	return c.hold.limit, c.hold.content == Checkpoints
}
