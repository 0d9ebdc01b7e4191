package group

import (
	"slices"

	"github.com/iggykafka/gateway/coordinator"
)

// countSupport updates g.protocolSupport, the number of members that list each protocol name. It
// adds a member (times = 1) or subtracts it (times = −1). A name listed twice counts once.
func (g *Group) countSupport(m *member, times int) {
	for i, p := range m.protocols {
		if m.protocolIndex(p.Name) != i {
			continue
		}
		if g.protocolSupport == nil {
			g.protocolSupport = make(map[string]int)
		}
		g.protocolSupport[p.Name] += times
		if g.protocolSupport[p.Name] == 0 {
			delete(g.protocolSupport, p.Name)
		}
	}
}

// hasCommonProtocol reports whether the list has a protocol that all members other than sender
// support. sender is the member that offers the list, or nil for a new member. Kafka also counts
// the sender's previous list, so in Kafka even a sole member cannot switch protocols.
//
// Every join passes this check, so the members always have a protocol in common.
func (g *Group) hasCommonProtocol(protocols []coordinator.Protocol, sender *member) bool {
	others := len(g.members)
	if sender != nil {
		others--
	}
	return slices.ContainsFunc(protocols, func(p coordinator.Protocol) bool {
		n := g.protocolSupport[p.Name]
		if sender != nil && sender.protocolIndex(p.Name) >= 0 {
			n--
		}
		return n == others
	})
}

// electProtocol selects the group's protocol. The candidates are the protocols that every
// member supports. Each member votes for the first candidate in its list, and the most votes
// win. A tie goes to the leader's preference; Kafka picks any.
func (g *Group) electProtocol() string {
	votes := make(map[string]int)
	for _, m := range g.members {
		for _, p := range m.protocols {
			if g.protocolSupport[p.Name] == len(g.members) {
				votes[p.Name]++
				break
			}
		}
	}
	best, most := "", 0
	for _, p := range g.leader.protocols {
		if votes[p.Name] > most {
			best, most = p.Name, votes[p.Name]
		}
	}
	return best
}
