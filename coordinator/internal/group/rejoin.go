package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// rejoin handles the Join of an existing member. During the join phase, it marks the member as
// joined. At other times, it starts a rebalance if the member's protocols have changed, or if the
// leader of a stable group rejoins, which is how a leader reacts to new topic metadata. Any other
// request is a retry after a lost response, and gets the current generation.
func (g *Group) rejoin(now time.Time, e Join, m *member) {
	sameProtocols := equalProtocols(m.protocols, e.Request.Protocols)
	switch {
	case g.phase == preparing: // the join phase
		g.updateMember(m, func() { m.copyFrom(g.cfg, e.Request) }) // copies the protocols and timeouts
		g.markJoined(now, e, m)                                    // the request then waits for the join phase to complete
	case sameProtocols && (g.phase == completing || m != g.leader):
		g.restartSession(m, now)
		g.respondJoin(e.Call, g.joinResult(m))
	default:
		why := protocolsChanged // the reason, for the rebalance history
		if sameProtocols {
			why = leaderRejoined
		}
		g.updateMember(m, func() { m.copyFrom(g.cfg, e.Request) })
		g.startRebalance(now, m, why)
		g.markJoined(now, e, m)
	}
}

// joinResult returns the response for a member of the current generation. Only the leader
// needs the member list, which can be large.
func (g *Group) joinResult(m *member) coordinator.JoinResult {
	r := coordinator.JoinResult{
		Generation:   g.generation,
		ProtocolType: g.protocolType,
		Protocol:     g.protocol,
		LeaderID:     g.leader.id,
		MemberID:     m.id,
	}
	if m == g.leader {
		r.Members = g.memberList()
	}
	return r
}

// memberList returns the member list for the leader, with each member's metadata for the selected
// protocol.
func (g *Group) memberList() []coordinator.JoinedMember {
	out := make([]coordinator.JoinedMember, len(g.members))
	for i, m := range g.members {
		out[i] = coordinator.JoinedMember{MemberID: m.id, InstanceID: m.instance, Metadata: m.metadata(g.protocol)}
	}
	return out
}
