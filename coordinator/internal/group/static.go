package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// replaceStatic handles the Join of a restarted static member, which has an instance ID and no
// member ID (KIP-345). The member continues under a new ID, and keeps its assignment and
// leadership. A client that still uses the old ID is fenced.
func (g *Group) replaceStatic(now time.Time, e Join, m *member) {
	oldLeaderID := g.leader.id
	g.failParkedCalls(m, coordinator.FencedInstanceID) // requests that still wait under the old ID
	g.updateMember(m, func() {
		g.rename(m, e.NewID)
		m.copyFrom(g.cfg, e.Request) // the protocols and timeouts
	})
	switch {
	case g.phase == preparing:
		g.markJoined(now, e, m) // the request then waits for the join phase to complete
	case g.phase == stable && g.electProtocol() == g.protocol:
		// A restart within the session timeout needs no rebalance.
		g.restartSession(m, now)
		g.markUnsaved(Changed) // a persistent group must save the new member ID
		g.respondJoin(e.Call, g.replacementResult(m, oldLeaderID, e.Request.CanSkipAssignment))
	default:
		// Either the group would now select another protocol, or it is in CompletingRebalance, where
		// the leader may already be assigning partitions to the old ID.
		g.startRebalance(now, m, memberReplaced)
		g.markJoined(now, e, m)
	}
}

// replacementResult returns the response for a replacement that needs no rebalance. A leader
// must not compute a new assignment, because no member would fetch it. From JoinGroup v9 on
// (canSkip), SkipAssignment tells the leader so (KIP-814). Older versions get the previous leader
// ID, so the client does not know that it is the leader.
func (g *Group) replacementResult(m *member, oldLeaderID string, canSkip bool) coordinator.JoinResult {
	r := g.joinResult(m)
	if canSkip {
		r.SkipAssignment = m == g.leader
		return r
	}
	r.LeaderID, r.Members = oldLeaderID, nil
	return r
}
