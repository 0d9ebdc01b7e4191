package group

import (
	"bytes"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// member is one member of a group. Modify it only through [Group.updateMember] or another method of
// Group, so that the group's size totals stay correct.
type member struct {
	id         string
	instance   *string // nil: a dynamic member
	clientID   string  // both "" unless the configuration retains them (RetainClientIdentity)
	clientHost string

	sessionTimeout    time.Duration
	rebalanceTimeout  time.Duration
	sessionDeadline   time.Time // when the session expires; ignored while one of its requests waits
	firstJoinDeadline time.Time // deadline for its first join; zero once that has completed

	protocols  []coordinator.Protocol
	assignment []byte

	joined bool // has joined in the current join phase
	synced bool // has sent SyncGroup in the current generation
	// idUnsent is set while no client knows the member's ID, because the ID was generated for a
	// JoinGroup request that is still waiting. If the client abandons that request, no later
	// request can name the member.
	idUnsent bool

	// The member's "parked" calls: JoinGroup and SyncGroup requests that wait for other members.
	joins []Call
	syncs []Call
}

// parked reports whether one of the member's calls awaits a response. The client sends no
// heartbeats meanwhile, so its session does not expire.
func (m *member) parked() bool { return len(m.joins)+len(m.syncs) > 0 }

// expired reports whether the session or the deadline for the first join has passed.
func (m *member) expired(now time.Time) bool {
	return passed(m.firstJoinDeadline, now) || !m.parked() && passed(m.sessionDeadline, now)
}

// owesRequest reports whether the member has yet to send the JoinGroup or SyncGroup of a phase.
func (m *member) owesRequest(phase coordinator.State) bool {
	if phase == preparing {
		return !m.joined
	}
	return !m.synced
}

// identify returns a description with only the member's IDs and host.
func (m *member) identify() coordinator.MemberDescription {
	return coordinator.MemberDescription{MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost}
}

// expiry returns when the member would expire.
func (m *member) expiry() time.Time {
	if m.parked() {
		return m.firstJoinDeadline
	}
	return earliest(m.firstJoinDeadline, m.sessionDeadline)
}

// protocolIndex returns the position of a protocol in the member's list, or −1.
func (m *member) protocolIndex(protocol string) int {
	return slices.IndexFunc(m.protocols, func(p coordinator.Protocol) bool { return p.Name == protocol })
}

// metadata returns the member's metadata for a protocol, or nil if the member does not support
// that protocol.
func (m *member) metadata(protocol string) []byte {
	if i := m.protocolIndex(protocol); i >= 0 {
		return m.protocols[i].Metadata
	}
	return nil
}

// largestMetadata returns the size of the largest metadata in the list.
func largestMetadata(protocols []coordinator.Protocol) int {
	n := 0
	for _, p := range protocols {
		n = max(n, len(p.Metadata))
	}
	return n
}

// equalProtocols reports whether two lists have the same names and metadata, in the same order.
func equalProtocols(a, b []coordinator.Protocol) bool {
	return slices.EqualFunc(a, b, func(p, q coordinator.Protocol) bool {
		return p.Name == q.Name && bytes.Equal(p.Metadata, q.Metadata)
	})
}

// copyFrom copies the protocols and timeouts from a request. If the rebalance timeout is not
// positive or is absent (JoinGroup v0), the session timeout is used instead. The configuration
// may cap the rebalance timeout (KIP-62).
func (m *member) copyFrom(cfg *coordinator.Config, r coordinator.JoinRequest) {
	m.sessionTimeout = r.SessionTimeout
	m.rebalanceTimeout = r.RebalanceTimeout
	if m.rebalanceTimeout <= 0 {
		m.rebalanceTimeout = r.SessionTimeout
	}
	if cfg.MaxRebalanceTimeout > 0 {
		m.rebalanceTimeout = min(m.rebalanceTimeout, cfg.MaxRebalanceTimeout)
	}
	if equalProtocols(m.protocols, r.Protocols) {
		return // the usual rejoin: nothing to copy
	}
	m.protocols = make([]coordinator.Protocol, len(r.Protocols))
	for i, p := range r.Protocols {
		m.protocols[i] = coordinator.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)}
	}
}

// restartSession renews a member's session, as a heartbeat does.
func (g *Group) restartSession(m *member, now time.Time) {
	m.sessionDeadline = now.Add(m.sessionTimeout)
	g.scheduleExpiry(m.sessionDeadline)
}
