package durable

import (
	"bytes"
	"slices"

	"github.com/iggykafka/gateway/coordinator/internal/host"
)

// scanned is a group that a scan has found in the store or in memory.
type scanned struct {
	id      string
	inStore bool
	state   []byte // nil if the store has none
}

// hasOffsets reports whether the group is known to have committed offsets. The store lists no other group without a state.
func (g scanned) hasOffsets() bool { return g.inStore && g.state == nil }

// eachGroup calls fn with the groups of the store, which may have left memory, and then with those that are only in
// memory. It stops at the first error.
func (c *Coordinator) eachGroup(fn func(scanned) error) error {
	inMemory := c.host.IDs()
	slices.Sort(inMemory)
	inStore := make([]bool, len(inMemory))
	err := c.eachStored(func(id string, state []byte) error {
		if i, found := slices.BinarySearch(inMemory, id); found {
			inStore[i] = true
		}
		return fn(scanned{id: id, inStore: true, state: state})
	})
	for i := 0; err == nil && i < len(inMemory); i++ {
		if !inStore[i] {
			err = fn(scanned{id: inMemory[i]})
		}
	}
	return err
}

// eachStored is [coordinator.Ledger.EachGroup] for a function that calls the ledger. Only a meter is known to allow
// that, so the groups of any other ledger are read first.
func (c *Coordinator) eachStored(fn func(id string, state []byte) error) error {
	if c.meter != nil {
		return c.store.EachGroup(c.ctx, fn)
	}
	var all []scanned
	err := c.store.EachGroup(c.ctx, func(id string, state []byte) error {
		all = append(all, scanned{id: id, state: bytes.Clone(state)})
		return nil
	})
	for i := 0; err == nil && i < len(all); i++ {
		err = fn(all[i].id, all[i].state)
	}
	return err
}

// inspect calls fn with the group as it is now, unless it has only been in memory and is gone.
func (c *Coordinator) inspect(g scanned, fn func(host.Summary)) {
	if g.inStore {
		c.host.InspectSaved(g.id, g.state, fn)
	} else {
		c.host.InspectGroup(g.id, fn)
	}
}
