package group

import (
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// A JoinGroup or SyncGroup request that must wait for other members is "parked": the group records
// its call number, and responds to it in a later step. This file parks and releases calls.

// parkJoin makes a Join wait. Only the call's number is stored, because the response depends
// only on the member. A member may have several parked calls, if its client repeats a request
// on a new connection, and all get the same response. (Kafka responds only to the latest.)
func (g *Group) parkJoin(m *member, c Call) {
	m.joins = append(m.joins, c)
	g.park(m, c)
}

func (g *Group) parkSync(m *member, c Call) {
	m.syncs = append(m.syncs, c)
	g.park(m, c)
}

func (g *Group) park(m *member, c Call) {
	if g.parkedCalls == nil {
		g.parkedCalls = make(map[Call]*member)
	}
	g.parkedCalls[c] = m
}

// releaseJoins responds to the parked Joins of a member.
func (g *Group) releaseJoins(m *member, r coordinator.JoinResult) {
	for _, c := range m.joins {
		delete(g.parkedCalls, c)
		g.respondJoin(c, r)
	}
	m.joins = nil
	m.idUnsent = false // the response gives the client its member ID
}

// releaseSyncs responds to the parked Syncs of a member.
func (g *Group) releaseSyncs(m *member, r coordinator.SyncResult) {
	for _, c := range m.syncs {
		delete(g.parkedCalls, c)
		g.respondSync(c, r)
	}
	m.syncs = nil
}

// failParkedCalls fails all parked calls of a member. A Join response includes the member ID, unless
// the member was removed.
func (g *Group) failParkedCalls(m *member, code coordinator.Code) {
	refusal := coordinator.JoinResult{Code: code}
	if code != coordinator.UnknownMemberID {
		refusal.MemberID = m.id
	}
	g.releaseJoins(m, refusal)
	g.releaseSyncs(m, coordinator.SyncResult{Code: code})
}

// apply removes a parked call whose client has disconnected. The member stays in the group and
// still counts as joined, so that the others need not wait longer; its session restarts. A new
// member whose client never learned its ID is removed, because it could not even leave.
func (e Disconnect) apply(g *Group, now time.Time) {
	g.tick(now) // applies the timeouts that have passed
	m := g.parkedCalls[e.Call]
	if m == nil {
		return
	}
	delete(g.parkedCalls, e.Call)
	isThisCall := func(c Call) bool { return c == e.Call }
	m.joins = slices.DeleteFunc(m.joins, isThisCall)
	m.syncs = slices.DeleteFunc(m.syncs, isThisCall)
	if m.parked() {
		return
	}
	if m.idUnsent {
		g.remove(m)
		g.advancePhase(now) // the join phase may be able to complete now
		return
	}
	g.restartSession(m, now)
}
