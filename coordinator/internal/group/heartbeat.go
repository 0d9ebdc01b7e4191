package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// apply handles Heartbeat. The generation is checked in every phase, and before a rebalance is
// reported, because a member that missed a generation must give up its partitions first. An
// error does not renew the session, except for REBALANCE_IN_PROGRESS, which gives the member a
// full session timeout to rejoin.
func (e Heartbeat) apply(g *Group, now time.Time) {
	r := e.Request
	if g.id == "" {
		g.respondCode(e.Call, coordinator.InvalidGroupID)
		return
	}
	g.tick(now) // applies the timeouts that have passed
	m, code := g.checkMember(r.MemberID, r.InstanceID)
	switch {
	case code != coordinator.None:
	case r.Generation != g.generation:
		code = coordinator.IllegalGeneration
	default:
		g.restartSession(m, now)
		if g.phase == preparing {
			code = coordinator.RebalanceInProgress
		}
	}
	g.respondCode(e.Call, code)
}

// apply checks whether offsets may be committed. If the group has no members, any client may
// commit with generation −1, as admin tools do. A member may commit while a rebalance is being
// prepared, because that is when it gives up its partitions, but not while the next generation
// waits for its assignments.
//
// If groups are not persistent (saved to storage), a restart of the coordinator loses their
// members. A running consumer then gets UNKNOWN_MEMBER_ID, which makes it rejoin; Kafka's
// ILLEGAL_GENERATION or GROUP_ID_NOT_FOUND would be fatal to it. If groups are persistent, as in
// Kafka, a commit to a missing group gets Kafka's ILLEGAL_GENERATION, unless its sender may be a member
// of a consumer group (KIP-848). That protocol lacks the code, so the Java consumer would throw it.
func (e CheckCommit) apply(g *Group, now time.Time) {
	g.tick(now)
	g.respondCode(e.Call, g.checkCommit(now, e.Request))
}

func (g *Group) checkCommit(now time.Time, r coordinator.HeartbeatRequest) coordinator.Code {
	if len(g.members) == 0 {
		switch {
		case r.Generation < 0:
			return g.commitByNonMember(now)
		case g.persistent && g.Empty() && !mayBeOfConsumerProtocol(r.Commit): // the group does not exist
			return coordinator.IllegalGeneration
		}
		return coordinator.UnknownMemberID
	}
	// A sender without a member ID has not been replaced, so it is not fenced. After its session has timed out,
	// librdkafka commits with only its instance ID, and Kafka's FENCED_INSTANCE_ID stops that consumer for good.
	if r.MemberID == "" {
		return coordinator.UnknownMemberID
	}
	m, code := g.checkMember(r.MemberID, r.InstanceID)
	switch {
	case code != coordinator.None:
		return code
	case r.Generation != g.generation:
		return coordinator.IllegalGeneration
	case g.phase == completing:
		return coordinator.RebalanceInProgress
	}
	g.restartSession(m, now)
	return coordinator.None
}

// mayBeOfConsumerProtocol reports whether a member of a consumer group (KIP-848) may have sent a commit itself.
func mayBeOfConsumerProtocol(c *coordinator.Commit) bool {
	return c != nil && !c.ClassicOnly && !c.Transactional
}
