package group

import (
	"slices"
	"time"
)

// tick applies the timeouts that have passed: first those of pending IDs and members, then the
// join and sync deadlines. It runs before every event and, while calls are parked, at every
// deadline. Unless the host has a timer for it, a group without requests or parked calls is
// not ticked: its members may all be dead, and it stays listed until a request names it.
//
// Clients cannot observe this laziness. A heartbeat that arrives after the session has expired
// finds no member, whether or not a tick ran in between.
func (g *Group) tick(now time.Time) {
	if passed(g.due, now) {
		g.expire(now)
	}
	g.advance(now)
}

// AllExpired reports whether every member's session has run out. In a group without members, that
// applies to its pending member IDs. It changes nothing.
func (g *Group) AllExpired(now time.Time) bool {
	for _, expiry := range g.pending {
		if len(g.members) == 0 && !passed(expiry, now) {
			return false
		}
	}
	return !slices.ContainsFunc(g.members, func(m *member) bool { return !m.expired(now) })
}

// expire removes expired pending IDs and members, and recomputes g.due. A join phase in
// progress continues without them. In any other phase, losing a member starts a rebalance.
func (g *Group) expire(now time.Time) {
	for id, expiry := range g.pending {
		if passed(expiry, now) {
			g.dropPending(id)
		}
	}
	removed := g.removeWhere(func(m *member) bool { return m.expired(now) })
	if removed > 0 && len(g.members) > 0 && g.phase != preparing {
		g.startRebalance(now, nil, memberExpired)
	}
	g.due = time.Time{}
	for _, expiry := range g.pending {
		g.lowerDue(expiry)
	}
	for _, m := range g.members {
		g.lowerDue(m.expiry())
	}
}

// Postpone moves every session and rebalance timeout later by d. A host calls it for the time in
// which it could not receive the members' requests.
func (g *Group) Postpone(d time.Duration) {
	later := func(deadlines ...*time.Time) {
		for _, deadline := range deadlines {
			if !deadline.IsZero() {
				*deadline = deadline.Add(d)
			}
		}
	}
	later(&g.due, &g.start, &g.joinDeadline, &g.syncDeadline)
	for _, m := range g.members {
		later(&m.deadline, &m.joinBy)
	}
	for id, expiry := range g.pending {
		g.pending[id] = expiry.Add(d)
	}
}
