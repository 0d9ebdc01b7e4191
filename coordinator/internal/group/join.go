package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
)

// CheckJoin rejects a request that no group would accept, in this order:
//
//	group id empty, or too long to be encoded         INVALID_GROUP_ID
//	session timeout out of the configured range       INVALID_SESSION_TIMEOUT
//	a string too long to be encoded in a response     INVALID_REQUEST
//	over groups.max_protocols or max_member_bytes     INVALID_REQUEST
//
// CheckJoin needs no group, so the caller can run it before creating one. [Group.Step] repeats
// the check when it applies a [Join].
func CheckJoin(cfg *coordinator.Config, r coordinator.JoinRequest) coordinator.Code {
	if r.Group == "" || len(r.Group) > codec.MaxString {
		return coordinator.InvalidGroupID
	}
	if r.SessionTimeout < cfg.MinSessionTimeout || r.SessionTimeout > cfg.MaxSessionTimeout {
		return coordinator.InvalidSessionTimeout
	}
	if len(r.ProtocolType) > codec.MaxString || len(r.MemberID) > codec.MaxString {
		return coordinator.InvalidRequest
	}
	size := 0
	if r.InstanceID != nil {
		size = len(*r.InstanceID)
		// A generated member ID contains the whole instance ID. Truncating it could make two
		// instances look alike in the member list.
		if size > codec.MaxString || r.MemberID == "" && size+uuidSuffixLen > codec.MaxString {
			return coordinator.InvalidRequest
		}
	}
	for _, p := range r.Protocols {
		if len(p.Name) > codec.MaxString {
			return coordinator.InvalidRequest
		}
		size += len(p.Name) + len(p.Metadata)
	}
	if len(r.Protocols) > cfg.MaxProtocols || size > cfg.MaxMemberBytes {
		return coordinator.InvalidRequest
	}
	return coordinator.None
}

// apply handles JoinGroup. The order of the checks is part of the contract, because a client
// acts on the one error code that it gets. After [CheckJoin], and after expired timeouts are applied:
//
//	absent group, member id given                        UNKNOWN_MEMBER_ID
//	over groups.max_members or groups.max_roster_bytes   GROUP_MAX_SIZE_REACHED
//	over the limits for all groups                       COORDINATOR_NOT_AVAILABLE
//	protocols that do not fit the group                  INCONSISTENT_GROUP_PROTOCOL
//	no member id, instance id of a member                replaces that member (KIP-345)
//	no member id otherwise                               MEMBER_ID_REQUIRED; admitted before v4
//	pending member id, no instance id                    admitted
//	instance id of another member                        FENCED_INSTANCE_ID
//	unknown instance id or member id                     UNKNOWN_MEMBER_ID
//	known member id                                      joins again
//
// A pending ID is a member ID that was issued with MEMBER_ID_REQUIRED and has not joined yet. One
// that comes with an instance ID is treated as unknown, because only dynamic members get pending
// IDs. (Kafka returns UNKNOWN_SERVER_ERROR.)
func (e Join) apply(g *Group, now time.Time) {
	r := e.Request
	if code := CheckJoin(g.cfg, r); code != coordinator.None {
		g.refuse(e, code)
		return
	}
	g.tick(now)    // applies the timeouts that have passed
	if g.Empty() { // no members, no pending IDs and no persistent state
		g.reset()             // the tick may just have removed the last member
		if r.MemberID != "" { // the group does not exist, so it has no such member
			g.refuse(e, coordinator.UnknownMemberID)
			return
		}
	}
	// existing is the member with the request's member ID, or the static member that the request
	// replaces. It is nil if the client is not a member yet.
	existing := g.find(r.MemberID)
	if r.MemberID == "" {
		existing = g.memberByInstance(r.InstanceID)
	}
	_, hasPendingID := g.pendingIDs[r.MemberID]
	if code := g.checkLimits(e, existing, hasPendingID); code != coordinator.None {
		g.refuse(e, code)
		return
	}
	if !g.compatible(r, existing) {
		g.refuse(e, coordinator.InconsistentGroupProtocol)
		return
	}
	switch {
	case r.MemberID == "" && existing != nil:
		g.replaceStatic(now, e, existing)
	case r.MemberID == "" && r.InstanceID == nil && r.RequireMemberID:
		g.issuePendingID(now, e)
	case r.MemberID == "":
		g.admit(now, e, e.NewID)
	case hasPendingID && r.InstanceID == nil:
		g.admitPending(now, e)
	default:
		m, code := g.checkMember(r.MemberID, r.InstanceID)
		if code != coordinator.None {
			g.refuse(e, code)
			return
		}
		g.rejoin(now, e, m)
	}
}

// refuse fails a Join immediately, and echoes the request's member ID.
func (g *Group) refuse(e Join, code coordinator.Code) {
	g.respondJoin(e.Call, coordinator.JoinResult{Code: code, MemberID: e.Request.MemberID})
}

// checkLimits enforces the size limits. The member limit applies only to new members: a replaced
// static member and a pending ID are already counted. The byte limits apply to any join that adds
// bytes, so a member cannot grow without bound by rejoining, but an unchanged member always fits.
// existing is the sending member, or nil. hasPendingID reports that the request has a pending ID.
func (g *Group) checkLimits(e Join, existing *member, hasPendingID bool) coordinator.Code {
	r, id := e.Request, e.Request.MemberID
	isNew := id == "" && existing == nil
	if !isNew && existing == nil && !hasPendingID {
		return coordinator.None // an unknown member ID, which is rejected later
	}
	if id == "" {
		id = e.NewID
	}
	instance := r.InstanceID
	if existing != nil {
		instance = existing.instance // a member keeps its instance ID even if the request omits it
	}
	// Compute how many bytes the join adds to the roster, which is the member list that the leader
	// receives, and to the group's memory.
	rosterGrowth := rosterSize(id, instance, r.Protocols)
	memoryGrowth := joinSize(id, instance, r.Protocols)
	switch {
	case existing != nil:
		rosterGrowth -= rosterSize(existing.id, existing.instance, existing.protocols)
		memoryGrowth -= joinSize(existing.id, existing.instance, existing.protocols)
	case isNew && r.InstanceID == nil && r.RequireMemberID:
		memoryGrowth = pendingSize(id) // only a pending ID is kept for now
	default:
		memoryGrowth += g.identitySize(r)
	}
	if g.Empty() {
		memoryGrowth += groupBytes + int64(len(g.id)) // the join creates the group
	}
	// The first case checks the group's own limits; canSave is false if a persistent group would
	// become too large to store. The second checks the limits for all groups: e.Room is the
	// capacity that the coordinator has reserved for this request.
	switch {
	case isNew && len(g.members)+len(g.pendingIDs) >= g.cfg.MaxMembers,
		rosterGrowth > 0 && g.rosterBytes+rosterGrowth > g.cfg.MaxRosterBytes,
		memoryGrowth > 0 && !g.canSave(memoryGrowth):
		return coordinator.GroupMaxSizeReached
	case isNew && e.Room.Members < 1, memoryGrowth > 0 && memoryGrowth > e.Room.Bytes:
		return coordinator.CoordinatorNotAvailable
	}
	return coordinator.None
}

// identitySize returns the memory needed to retain a new member's client ID and host.
func (g *Group) identitySize(r coordinator.JoinRequest) int64 {
	if g.cfg.RetainClientIdentity != coordinator.On {
		return 0
	}
	return int64(len(r.ClientID) + len(r.ClientHost))
}

// compatible reports whether a request's protocols fit those of the other members. The
// protocol type, such as "consumer" or "connect", determines the metadata format, so it is
// fixed while the group has members.
func (g *Group) compatible(r coordinator.JoinRequest, existing *member) bool {
	if r.ProtocolType == "" || len(r.Protocols) == 0 {
		return false
	}
	if len(g.members) == 0 {
		return true
	}
	return r.ProtocolType == g.protocolType && g.hasCommonProtocol(r.Protocols, existing)
}
