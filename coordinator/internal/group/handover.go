package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// Handover is the state that a group keeps when it changes between the classic and
// the consumer group protocol.
type Handover struct {
	Generation   int32
	ProtocolType string
	Protocol     string // supported by all members
	Members      []HandoverMember
	EmptySince   time.Time
}

// HandoverMember is a member that uses the classic protocol. Protocols and Assignment
// are not copies: they share memory with the group that the member comes from.
type HandoverMember struct {
	MemberID                         string
	InstanceID                       *string
	ClientID, ClientHost             string
	SessionTimeout, RebalanceTimeout time.Duration
	Protocols                        []coordinator.Protocol
	Assignment                       []byte
}

// Export returns the group's state and does not change it. It leaves out members
// that have never completed a join, because they own no partitions.
func (g *Group) Export() Handover {
	h := Handover{Generation: g.generation, Protocol: g.protocol, EmptySince: g.EmptySince()}
	if len(g.members) > 0 {
		h.ProtocolType = g.protocolType
	}
	for _, m := range g.members {
		if m.firstJoinDeadline.IsZero() { // the member has completed a join
			h.Members = append(h.Members, HandoverMember{
				MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost,
				SessionTimeout: m.sessionTimeout, RebalanceTimeout: m.rebalanceTimeout, Protocols: m.protocols, Assignment: m.assignment,
			})
		}
	}
	return h
}

// Abandon fails all waiting JoinGroup and SyncGroup requests with REBALANCE_IN_PROGRESS, so that
// their members join again, and returns those responses. The group must not be used afterwards.
func (g *Group) Abandon() []Effect {
	for _, m := range g.members {
		g.failParkedCalls(m, coordinator.RebalanceInProgress)
	}
	return g.responses
}

// Import fills a new classic group with the state of the group that it replaces, such as a
// consumer group (KIP-848). If there are members, it starts a rebalance.
func (g *Group) Import(h Handover, now time.Time) {
	g.generation, g.protocolType, g.existsWhenEmpty = h.Generation, h.ProtocolType, g.persistent
	g.markUnsaved(Changed) // a persistent group must be saved
	if len(h.Members) == 0 {
		g.emptySince = instantOf(h.EmptySince)
		return
	}
	for _, imported := range h.Members {
		m := &member{
			id: imported.MemberID, instance: imported.InstanceID, clientID: imported.ClientID, clientHost: imported.ClientHost,
			sessionTimeout: imported.SessionTimeout, rebalanceTimeout: imported.RebalanceTimeout, protocols: imported.Protocols, assignment: imported.Assignment,
		}
		g.insert(m)
		g.restartSession(m, now)
	}
	g.selectProtocol(h.Protocol)
	g.leader, g.firstRebalance = g.members[0], false
	// No member has joined this rebalance yet, hence nil. The last argument is the reason.
	g.startRebalance(now, nil, downgraded)
}
