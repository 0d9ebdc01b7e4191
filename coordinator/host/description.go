package host

import (
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
)

// cachedDescription is what Describe shows of a stable classic group. Monitoring tools
// describe all groups again and again, and to gather a description from a group's members
// is mostly cache misses. It shares its strings and bytes with the members.
//
// An entry drops it at every Join, which may replace a static member, and whenever the
// group's [group.Mark] changes. Nothing else changes the description of a stable group.
type cachedDescription struct {
	tickAt      time.Time // no deadline of the group passes earlier
	lengths     coordinator.Lengths
	description coordinator.Description
}

// catchUp applies the deadlines that have passed to a locked entry.
func (c *Host) catchUp(e *entry) {
	now := c.clock.Now()
	if e.cached != nil && now.Before(e.cached.tickAt) {
		return
	}
	before := e.machine.Mark()
	c.settle(e, before, group.Usage{}, e.machine.Tick(now))
	if e.cached != nil {
		e.cached.tickAt = e.machine.Next()
	}
}

// lengths returns the size of a locked entry's description.
func (e *entry) lengths() coordinator.Lengths {
	if e.cached != nil {
		return e.cached.lengths
	}
	return e.machine.Lengths()
}

// describe returns the description of a locked entry. The caller owns its list of members.
func (e *entry) describe() coordinator.Description {
	if e.cached == nil {
		d := e.machine.Describe()
		if d.State != coordinator.Stable {
			return d
		}
		e.cached = &cachedDescription{tickAt: e.machine.Next(), lengths: e.machine.Lengths(), description: d}
	}
	d := e.cached.description
	d.Members = slices.Clone(d.Members)
	return d
}
