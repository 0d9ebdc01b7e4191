package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file has the events of a review, in which the run looks at both sides while no worker copies.

// Observed is what a snapshot that began at a time shows of the source.
type Observed struct {
	At      time.Time
	Source  cluster.Bounds
	Cleanup Cleanup
}

func (e Observed) apply(c *Copy, now time.Time) Actions {
	c.tombstones.configure(e.Cleanup)
	c.goal.observe(e.At, e.Source)
	return SourceListed{e.Source}.apply(c, now)
}

// Aimed says that the run has caught up once it has copied the offsets below End.
type Aimed struct{ End int64 }

func (e Aimed) apply(c *Copy, _ time.Time) Actions {
	c.goal.aim(e.End)
	return Actions{}
}

// Aim returns the source offset that the copy must reach to have caught up.
func (c *Copy) Aim() int64 { return c.goal.end }

// Goal returns as much of the Aim as no open transaction hides.
func (c *Copy) Goal() int64 { return c.goal.stable }

// Behind reports whether the copy goes on, and has not reached its Aim.
func (c *Copy) Behind() bool { return c.stopped == nil && c.Stored.Next < c.goal.end }

// HeldUp reports whether, at a time, the copy waits for a transaction that stays open.
func (c *Copy) HeldUp(at time.Time) bool { return c.stopped == nil && c.goal.heldUp(at, c.Stored.Next) }

// Resumed gives a stopped copy another try.
type Resumed struct{}

func (Resumed) apply(c *Copy, _ time.Time) Actions {
	if c.State() == Stopped {
		c.stopped = nil
	}
	return Actions{}
}

// Released says that all mirrors have the records that the positions below an offset account for.
type Released struct{ Below int64 }

func (e Released) apply(c *Copy, _ time.Time) Actions {
	c.hold.release(e.Below)
	return Actions{}
}

// Limit returns the offset from which records must wait, if the partition holds positions.
func (c *Copy) Limit() (offset int64, held bool) { return c.hold.limit, c.hold.content == Positions }
