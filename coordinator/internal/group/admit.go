package group

import (
	"strings"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// issuePendingID gives a new dynamic member an ID with which it must join again (KIP-394). If
// that response is lost, the client leaves behind only a pending ID, not a member that the
// whole group would wait for. An ID is "pending" until its client joins with it.
func (g *Group) issuePendingID(now time.Time, e Join) {
	if g.pendingIDs == nil {
		g.pendingIDs = make(map[string]time.Time)
	}
	expiry := now.Add(e.Request.SessionTimeout)
	g.pendingIDs[e.NewID] = expiry
	g.bytes += pendingSize(e.NewID)
	g.scheduleExpiry(expiry)
	g.respondJoin(e.Call, coordinator.JoinResult{Code: coordinator.MemberIDRequired, MemberID: e.NewID})
}

// admitPending admits the client that presents a pending ID. The ID stays valid for the session
// timeout of the request that created it, even if a join phase ended without it in the
// meantime.
func (g *Group) admitPending(now time.Time, e Join) {
	g.dropPending(e.Request.MemberID)
	g.admit(now, e, e.Request.MemberID)
}

// dropPending removes a pending ID.
func (g *Group) dropPending(id string) {
	delete(g.pendingIDs, id)
	g.bytes -= pendingSize(id)
}

// admit adds the caller as a member, and makes its Join wait for the join phase to complete (the
// call is "parked"). If no rebalance is in progress, it starts one in which only the new member has
// joined; the others find out from their next heartbeat.
func (g *Group) admit(now time.Time, e Join, id string) {
	r := e.Request
	// The client ID is only a label: two clients with the same one are different members. It
	// is kept for DescribeGroups only if RetainClientIdentity is on.
	m := &member{
		id:                id,
		firstJoinDeadline: now.Add(g.cfg.NewMemberJoinTimeout),
		idUnsent:          r.MemberID == "" && r.InstanceID == nil, // the client has no ID to name this member by
	}
	if r.InstanceID != nil {
		instance := strings.Clone(*r.InstanceID)
		m.instance = &instance
	}
	if g.cfg.RetainClientIdentity == coordinator.On {
		m.clientID, m.clientHost = r.ClientID, r.ClientHost
	}
	m.copyFrom(g.cfg, r) // the protocols and timeouts
	if len(g.members) == 0 {
		g.protocolType = r.ProtocolType
		g.leader, g.emptySince = m, never // never is the zero time
	}
	g.insert(m)
	g.scheduleExpiry(m.firstJoinDeadline)
	switch {
	case g.phase != preparing:
		g.startRebalance(now, m, memberJoined) // the last argument is the reason, for the history
	case g.firstRebalance && g.joinDeadline.IsZero(): // the group's first member starts the initial delay
		g.rebalanceStart, g.joinDeadline, g.reason = now, now.Add(g.cfg.InitialRebalanceDelay), firstMember
	case g.firstRebalance: // the initial delay is extended when it expires
		g.joinedDuringDelay = true
	}
	g.markJoined(now, e, m)
}

// markJoined marks a member as joined and parks its Join. If the group was waiting only for this
// member, the join phase completes.
func (g *Group) markJoined(now time.Time, e Join, m *member) {
	g.setJoined(m, true)
	g.parkJoin(m, e.Call)
	g.advancePhase(now)
}
