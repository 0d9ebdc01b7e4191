package group

import (
	"slices"
	"time"
)

// tick applies the timeouts that have passed. First it expires members and pending IDs, which are
// member IDs that were issued to clients that have not joined with them yet. Then it applies the
// join and sync deadlines.
//
// Timeouts are applied lazily. tick runs before every request and, while a JoinGroup or SyncGroup
// waits, at every deadline. At other times it runs only if the coordinator keeps a timer for the
// group. If there is no timer, a group whose sessions have all expired stays listed until a request
// names it. Members cannot observe the delay: a heartbeat that arrives after the session has
// expired finds no member, whether or not a tick ran in between.
func (g *Group) tick(now time.Time) {
	if passed(g.nextExpiry, now) {
		g.expire(now)
	}
	g.advancePhase(now)
}

// AllExpired reports whether every member has timed out. For a group without members, it
// reports whether every pending member ID has expired. It changes nothing.
func (g *Group) AllExpired(now time.Time) bool {
	for _, expiry := range g.pendingIDs {
		if len(g.members) == 0 && !passed(expiry, now) {
			return false
		}
	}
	return !slices.ContainsFunc(g.members, func(m *member) bool { return !m.expired(now) })
}

// expire removes expired pending IDs and members, and recomputes g.nextExpiry. A join phase in
// progress continues without them. In any other phase, losing a member starts a rebalance.
func (g *Group) expire(now time.Time) {
	for id, expiry := range g.pendingIDs {
		if passed(expiry, now) {
			g.dropPending(id)
		}
	}
	removed := g.removeWhere(func(m *member) bool { return m.expired(now) })
	if removed > 0 && len(g.members) > 0 && g.phase != preparing {
		g.startRebalance(now, nil, memberExpired) // nil: no member has joined this rebalance yet
	}
	g.nextExpiry = time.Time{}
	for _, expiry := range g.pendingIDs {
		g.scheduleExpiry(expiry)
	}
	for _, m := range g.members {
		g.scheduleExpiry(m.expiry())
	}
}

// EndSession makes a member's session end at now, so that the next tick removes it. It ignores an unknown ID.
func (g *Group) EndSession(now time.Time, memberID string) {
	if m := g.find(memberID); m != nil {
		m.sessionDeadline = now
		g.scheduleExpiry(now)
	}
}

// Postpone moves every session and rebalance timeout later by d. The coordinator calls it after an
// outage, and d is the time during which members' requests could not arrive.
func (g *Group) Postpone(d time.Duration) {
	later := func(deadlines ...*time.Time) {
		for _, deadline := range deadlines {
			if !deadline.IsZero() {
				*deadline = deadline.Add(d)
			}
		}
	}
	later(&g.nextExpiry, &g.rebalanceStart, &g.joinDeadline, &g.syncDeadline)
	for _, m := range g.members {
		later(&m.sessionDeadline, &m.firstJoinDeadline)
	}
	for id, expiry := range g.pendingIDs {
		g.pendingIDs[id] = expiry.Add(d)
	}
}
