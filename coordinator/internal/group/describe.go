package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// This file builds a classic group's entries for DescribeGroups and ListGroups. Some of their
// fields depend on whether the group is persistent, which means that the coordinator saves it to
// storage.

// state returns the group's state as Kafka reports it. Dead means that the group does not exist.
func (g *Group) state() coordinator.State {
	switch {
	case g.Empty(): // no members and nothing stored, unlike Kafka's state Empty
		return coordinator.Dead
	case g.persistent && len(g.members) == 0:
		return coordinator.Empty
	}
	return g.phase
}

// reportedProtocol returns the protocol that DescribeGroups reports, and whether it reports
// the members' metadata for it. A persistent group reports them only while Stable, as in
// Kafka. Other groups report them in every phase.
func (g *Group) reportedProtocol() (protocol string, withMetadata bool) {
	if g.persistent && g.phase != stable {
		return "", false
	}
	return g.protocol, true
}

// Describe returns the group as DescribeGroups shows it. It does not apply timeouts, so it may
// include members whose sessions have expired. The assignments are those from the leader's last
// SyncGroup in this generation.
func (g *Group) Describe() coordinator.Description {
	protocol, withMetadata := g.reportedProtocol()
	d := coordinator.Description{
		Group:        g.id,
		State:        g.state(),
		ProtocolType: g.protocolType,
		Protocol:     protocol,
	}
	if len(g.members) == 0 {
		return d
	}
	d.Members = make([]coordinator.MemberDescription, len(g.members))
	for i, m := range g.members {
		d.Members[i] = m.identify()
		d.Members[i].Assignment = m.assignment
		if withMetadata {
			d.Members[i].Metadata = m.metadata(protocol)
		}
	}
	return d
}

// AwaitedMembers returns the members whose JoinGroup or SyncGroup a rebalance waits for, with the
// deadline. A stable group waits for nobody, although it still removes a member that does not sync.
func AwaitedMembers(g *Group) map[string]time.Time {
	awaited := map[string]time.Time{}
	for _, m := range g.members {
		if g.phase != stable && m.owesRequest(g.phase) {
			awaited[m.id] = earliest(g.joinDeadline, g.syncDeadline) // only one is set
		}
	}
	return awaited
}

// List returns the group as ListGroups shows it. It does not apply timeouts, because
// merely listing all groups must not start rebalances.
func (g *Group) List() coordinator.Listing {
	return coordinator.Listing{Group: g.id, ProtocolType: g.protocolType, State: g.state()}
}
