package host

import "sync/atomic"

// leftovers counts the groups that were loaded without saved state, and that no member has joined since. The memory
// coordinator leaves the offsets of any number of such groups. They must not lock out new groups after a switch to a
// persistent coordinator, so they do not count towards groups.max_groups and groups.memory_budget. The store's limit
// on committed offsets bounds them instead.
type leftovers struct {
	groups atomic.Int64
	bytes  atomic.Int64
}

// leftover is an entry's part of the leftovers. The zero value stands for a group that is none.
type leftover struct{ groups, bytes int64 }

// add counts a group of a size, and returns its part.
func (l *leftovers) add(bytes int64) leftover {
	l.groups.Add(1)
	l.bytes.Add(bytes)
	return leftover{groups: 1, bytes: bytes}
}

// remove makes a group count towards the limits, if it does not yet.
func (l *leftovers) remove(part *leftover) {
	if part.groups == 0 {
		return
	}
	l.groups.Add(-part.groups)
	l.bytes.Add(-part.bytes)
	*part = leftover{}
}

// limited returns the number of groups and the bytes that count towards the limits, given the number of all groups.
func (t *totals) limited(all int) (groups int, bytes int64) {
	return all - int(t.leftovers.groups.Load()), t.bytes.Load() - t.leftovers.bytes.Load()
}

// HalfFull reports whether half of groups.max_groups or of groups.memory_budget is used. Leftover groups count, so
// that their offsets can expire.
func (c *Host) HalfFull() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return 2*len(c.groups) >= c.cfg.MaxGroups || 2*c.totals.bytes.Load() >= c.cfg.MemoryBudget
}
