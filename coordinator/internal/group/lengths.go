package group

import (
	"cmp"

	"github.com/iggykafka/gateway/coordinator"
)

// This file tracks the size of a group, both in memory, for the capacity limits, and in a
// DescribeGroups response.

// Usage is what a group counts towards the limits for all groups.
type Usage struct {
	Members int   // including member IDs that were issued and have not joined yet
	Bytes   int64 // estimated memory, never far below the real use
}

// The memory of a group's parts in bytes, not counting their strings: structs, map entries and
// slice elements.
const (
	groupBytes    = 1024
	memberBytes   = 512
	protocolBytes = 112
	pendingBytes  = 128
)

// sums are the parts of [coordinator.Lengths] that add up over the members. They are kept up
// to date with every change, so that the size of a group's description is known in constant
// time.
type sums struct {
	memberIDs, instanceIDs, clientIDs, clientHosts, metadata, assignments coordinator.Sum
}

// currentSums returns the sums, which are zero for a group without members.
func (g *Group) currentSums() sums {
	if g.sums == nil {
		return sums{}
	}
	return *g.sums
}

// Lengths returns what is needed to compute the encoded size of the group's description.
func (g *Group) Lengths() coordinator.Lengths {
	protocol, withMetadata := g.reportedProtocol()
	s := g.currentSums()
	if !withMetadata { // the description shows empty metadata for each member
		s.metadata = coordinator.Sum{}
		s.metadata.Add(0, len(g.members))
	}
	return coordinator.Lengths{
		Group:        g.id,
		State:        g.state(),
		ProtocolType: g.protocolType,
		Protocol:     protocol,
		Members:      len(g.members),
		MemberIDs:    s.memberIDs,
		InstanceIDs:  s.instanceIDs,
		ClientIDs:    s.clientIDs,
		ClientHosts:  s.clientHosts,
		Metadata:     s.metadata,
		Assignments:  s.assignments,
	}
}

// Usage returns what the group counts towards the limits for all groups. It is zero for a
// group that does not exist, which is what [Group.Empty] reports.
func (g *Group) Usage() Usage {
	if g.Empty() {
		return Usage{}
	}
	return Usage{Members: len(g.members) + len(g.pendingIDs), Bytes: groupBytes + int64(len(g.id)) + g.bytes}
}

// addToSums adds a member to all sums (times = 1) or subtracts it (times = −1). It updates every
// total that is derived from the members; a test compares these with a recount after every
// step.
func (g *Group) addToSums(m *member, times int) {
	instanceLen := -1 // the length that stands for null
	if m.instance != nil {
		instanceLen = len(*m.instance)
	}
	if g.sums == nil {
		g.sums = new(sums)
	}
	g.sums.memberIDs.Add(len(m.id), times)
	g.sums.instanceIDs.Add(instanceLen, times)
	g.sums.clientIDs.Add(len(m.clientID), times)
	g.sums.clientHosts.Add(len(m.clientHost), times)
	g.sums.metadata.Add(len(m.metadata(g.protocol)), times)
	g.sums.assignments.Add(len(m.assignment), times)
	g.rosterBytes += int64(times) * rosterSize(m.id, m.instance, m.protocols)
	g.bytes += int64(times) * m.size()
	g.countSupport(m, times)
}

// updateMember calls alter to modify a member, and updates the sums.
func (g *Group) updateMember(m *member, alter func()) {
	g.addToSums(m, -1)
	alter()
	g.addToSums(m, 1)
}

// setAssignment replaces a member's assignment.
func (g *Group) setAssignment(m *member, data []byte) {
	g.sums.assignments.Add(len(m.assignment), -1)
	g.sums.assignments.Add(len(data), 1)
	g.bytes += int64(len(data) - len(m.assignment))
	m.assignment = data
}

// selectProtocol sets the selected protocol, and recomputes the size of the members' metadata
// for it.
func (g *Group) selectProtocol(name string) {
	if name == g.protocol {
		return
	}
	g.protocol = name
	if g.sums == nil {
		return
	}
	g.sums.metadata = coordinator.Sum{}
	for _, m := range g.members {
		g.sums.metadata.Add(len(m.metadata(name)), 1)
	}
}

// rosterSize returns the most that a member adds to the roster, which is the member list in the
// leader's JoinGroup response, whichever protocol is selected. The setting groups.max_roster_bytes
// limits the total.
func rosterSize(id string, instance *string, protocols []coordinator.Protocol) int64 {
	n := len(id) + largestMetadata(protocols)
	if instance != nil {
		n += len(*instance)
	}
	return int64(n)
}

// size is the memory that a member takes.
func (m *member) size() int64 {
	return joinSize(m.id, m.instance, m.protocols) + int64(len(m.clientID)+len(m.clientHost)+len(m.assignment))
}

// joinSize returns the memory that the group retains from a Join.
func joinSize(id string, instance *string, protocols []coordinator.Protocol) int64 {
	n := memberBytes + len(id)
	if instance != nil {
		n += len(*instance)
	}
	for _, p := range protocols {
		n += protocolBytes + len(p.Name) + len(p.Metadata)
	}
	return int64(n)
}

// pendingSize is the memory that a pending member ID takes: one that was issued with
// MEMBER_ID_REQUIRED, and has not joined yet.
func pendingSize(id string) int64 { return pendingBytes + int64(len(id)) }

// Cost returns the most that a join can add to the group's usage. A caller that enforces
// global limits reserves this much, and passes the reserved capacity as [Join.Room]. If the join
// needs more than was reserved, it fails with COORDINATOR_NOT_AVAILABLE.
func (e Join) Cost() Usage {
	r := e.Request
	u := Usage{Bytes: groupBytes + int64(len(r.Group)) +
		joinSize(cmp.Or(r.MemberID, e.NewID), r.InstanceID, r.Protocols) +
		int64(len(r.ClientID)+len(r.ClientHost))}
	if r.MemberID == "" {
		u.Members = 1
	}
	return u
}

// Cost returns the most that a sync can add to the group's usage; see [Join.Cost].
func (e Sync) Cost() Usage {
	var u Usage
	for _, a := range e.Request.Assignments {
		u.Bytes += int64(len(a.Data))
	}
	return u
}

// Cost returns the most that a commit by a non-member can add to the group's usage.
func (e CheckCommit) Cost() Usage { return Usage{Bytes: groupBytes + int64(len(e.Request.Group))} }
