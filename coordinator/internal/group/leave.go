package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// apply handles LeaveGroup. Identities are removed one at a time, so a duplicate gets
// UNKNOWN_MEMBER_ID. However many members leave, there is one rebalance. If the group does not
// exist, each identity gets an error, the request as a whole succeeds, and no group is
// created.
func (e Leave) apply(g *Group, now time.Time) {
	if g.id == "" {
		g.respondCode(e.Call, coordinator.InvalidGroupID)
		return
	}
	g.tick(now) // applies the timeouts that have passed
	before := len(g.members)
	codes := make([]coordinator.Code, len(e.Identities))
	for i, identity := range e.Identities {
		codes[i] = g.leave(identity)
	}
	anyLeft := len(g.members) < before
	if anyLeft && len(g.members) > 0 && g.phase != preparing {
		g.startRebalance(now, nil, memberLeft) // nil: no member has joined this rebalance yet
	}
	g.advancePhase(now) // the join phase may have been waiting only for those that left
	g.responses = append(g.responses, Effect{Call: e.Call, Codes: codes})
}

// leave removes one member or pending id:
//
//	no member id, instance id of a member    that member is removed
//	no member id otherwise                   UNKNOWN_MEMBER_ID
//	pending member id                        dropped; its instance id is ignored
//	any other member id                      removed, if its instance id matches or is absent
//
// A pending ID was issued with MEMBER_ID_REQUIRED, and its client has not joined with it yet. It
// was never part of the group, so its removal starts no rebalance, unlike in Kafka. The removal
// may complete a join phase that was waiting for that client.
func (g *Group) leave(identity coordinator.Identity) coordinator.Code {
	if identity.MemberID == "" { // an operator removes a static member (KIP-345)
		m := g.memberByInstance(identity.InstanceID)
		if m == nil {
			return coordinator.UnknownMemberID
		}
		g.remove(m)
		return coordinator.None
	}
	if _, ok := g.pendingIDs[identity.MemberID]; ok {
		g.dropPending(identity.MemberID)
		return coordinator.None
	}
	m, code := g.checkMember(identity.MemberID, identity.InstanceID)
	if code == coordinator.None {
		g.remove(m)
	}
	return code
}
