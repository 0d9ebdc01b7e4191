package group

import (
	"bytes"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// apply handles SyncGroup. The leader submits the assignments, and the other members wait for
// theirs. The checks, in order:
//
//	group id empty                                INVALID_GROUP_ID
//	unknown group or member; wrong instance id    UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID
//	another generation                            ILLEGAL_GENERATION
//	another protocol type or name (KIP-559)       INCONSISTENT_GROUP_PROTOCOL
//	an assignment over max_member_bytes           INVALID_REQUEST
//	a rebalance is being prepared                 REBALANCE_IN_PROGRESS
//
// The leader's assignments are accepted only in the state CompletingRebalance. Any later Sync,
// including the leader's, gets the stored assignment.
func (e Sync) apply(g *Group, now time.Time) {
	r := e.Request
	refuse := func(code coordinator.Code) { g.respondSync(e.Call, coordinator.SyncResult{Code: code}) }
	if g.id == "" {
		refuse(coordinator.InvalidGroupID)
		return
	}
	g.tick(now) // applies the timeouts that have passed
	m, code := g.checkMember(r.MemberID, r.InstanceID)
	switch {
	case code != coordinator.None:
		refuse(code)
	case r.Generation != g.generation:
		refuse(coordinator.IllegalGeneration)
	case r.ProtocolType != nil && *r.ProtocolType != g.protocolType, r.Protocol != nil && *r.Protocol != g.protocol: // KIP-559
		refuse(coordinator.InconsistentGroupProtocol)
	case slices.ContainsFunc(r.Assignments, func(a coordinator.Assignment) bool { return len(a.Data) > g.cfg.MaxMemberBytes }):
		refuse(coordinator.InvalidRequest)
	case g.phase == preparing:
		g.restartSession(m, now)
		refuse(coordinator.RebalanceInProgress)
	case g.phase == completing && m == g.leader:
		g.acceptAssignments(now, e)
	case g.phase == completing:
		m.synced = true
		g.parkSync(m, e.Call) // waits for the leader's assignments
	default:
		m.synced = true
		g.restartSession(m, now)
		g.respondSync(e.Call, g.syncResult(m))
	}
}

// acceptAssignments stores the leader's assignments and responds to all waiting members. A
// member without an assignment gets empty bytes, since a group may have more members than
// partitions. Assignments for unknown IDs are ignored, and the last one for an ID wins. All
// sessions restart, because the followers could not heartbeat while they waited.
//
// If the assignments exceed the available capacity or are too large to save, nothing changes,
// and the leader may retry until the sync deadline.
func (g *Group) acceptAssignments(now time.Time, e Sync) {
	byMemberID := make(map[string][]byte, len(e.Request.Assignments))
	for _, a := range e.Request.Assignments {
		byMemberID[a.MemberID] = a.Data
	}
	var size int64 // all of these bytes are new, because the join phase cleared the old assignments
	for _, m := range g.members {
		size += int64(len(byMemberID[m.id]))
	}
	if !g.canSaveAssignments(size) {
		g.respondSync(e.Call, coordinator.SyncResult{Code: coordinator.InvalidRequest})
		return
	}
	if size > 0 && size > e.Room.Bytes { // Room is the capacity reserved for this request
		g.respondSync(e.Call, coordinator.SyncResult{Code: coordinator.CoordinatorNotAvailable})
		return
	}
	g.phase = stable
	g.markUnsaved(Generation) // a persistent group must be saved before the responses are sent
	g.leader.synced = true
	for _, m := range g.members {
		g.setAssignment(m, bytes.Clone(byMemberID[m.id]))
		g.restartSession(m, now)
		g.releaseSyncs(m, g.syncResult(m))
	}
	g.respondSync(e.Call, g.syncResult(g.leader))
}

// syncResult returns the successful Sync response for a member.
func (g *Group) syncResult(m *member) coordinator.SyncResult {
	return coordinator.SyncResult{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
}
