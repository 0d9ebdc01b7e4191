package host

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/iggykafka/gateway/coordinator"
)

// listings caches the unfiltered result of List until a group changes. Most calls come from
// tools that poll groups that have not changed.
type listings struct {
	changes atomic.Uint64 // counts the changes that affect a listing
	last    atomic.Pointer[cachedListing]
}

// cachedListing is the listing of all groups, with the value that the counter listings.changes had
// when the listing was built.
type cachedListing struct {
	changes uint64
	all     []coordinator.Listing
}

// changed invalidates the cache. It is called under the lock of the changed group, before any
// client learns of the change.
func (l *listings) changed() {
	l.changes.Add(1)
	if l.last.Load() != nil {
		l.last.Store(nil)
	}
}

// get returns the cached listing, if it is current.
func (l *listings) get() ([]coordinator.Listing, bool) {
	if last := l.last.Load(); last != nil && last.changes == l.changes.Load() {
		return last.all, true
	}
	return nil, false
}

// put caches a listing. changesAtStart is the value of l.changes from before the listing was built.
// If a group has changed since then, the listing is discarded.
func (l *listings) put(changesAtStart uint64, all []coordinator.Listing) {
	l.last.Store(&cachedListing{changesAtStart, all})
	if l.changes.Load() != changesAtStart {
		l.last.Store(nil)
	}
}

// List returns the groups that match the filter; see [coordinator.Lister]. It applies no
// timeouts, because listing must not start rebalances.
func (c *Host) List(_ context.Context, f coordinator.Filter) []coordinator.Listing {
	all, ok := c.listings.get()
	if !ok {
		all = c.list()
	}
	if len(f.States) == 0 && len(f.Types) == 0 {
		return all
	}
	var out []coordinator.Listing
	type kind struct {
		groupType string
		state     coordinator.State
	}
	passes := map[kind]bool{} // a filter may be long, so evaluate it once for each type and state
	for _, l := range all {
		k := kind{l.GroupType(), l.State}
		pass, evaluated := passes[k]
		if !evaluated {
			pass = f.Accepts(k.groupType, k.state)
			passes[k] = pass
		}
		if pass {
			out = append(out, l)
		}
	}
	return out
}

// list builds the listing of all groups. It locks one group at a time, and meanwhile does not
// hold c.mu, which guards the map of groups.
func (c *Host) list() []coordinator.Listing {
	changes := c.listings.changes.Load()
	entries := c.sorted()
	all := make([]coordinator.Listing, 0, len(entries))
	for _, e := range entries {
		c.lockEntry(e)
		listing, gone := e.machine.List(), e.removed
		e.mu.Unlock()
		if !gone && listing.State != coordinator.Dead {
			all = append(all, listing)
		}
	}
	c.listings.put(changes, all)
	return all
}

// sorted returns the entries of all groups, sorted by ID. An entry holds a group's lock and state
// machine. Sorting is most of the work of a listing, so the order is cached until an entry is added
// or deleted.
func (c *Host) sorted() []*entry {
	c.mu.RLock()
	order, changes := c.order, c.mapChanges
	c.mu.RUnlock()
	if order != nil {
		return order
	}

	order = c.entries()
	slices.SortFunc(order, func(a, b *entry) int { return cmp.Compare(a.id, b.id) })
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mapChanges == changes { // no entry was added or deleted in the meantime
		c.order = order
	}
	return order
}

// recordMapChange records that an entry was added to the map or deleted. The caller holds c.mu.
func (c *Host) recordMapChange() {
	c.mapChanges++
	c.order = nil
}
