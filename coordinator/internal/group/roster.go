package group

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/lists"
)

// find returns the member with an ID, or nil.
func (g *Group) find(id string) *member {
	if i, ok := g.position(id); ok {
		return g.members[i]
	}
	return nil
}

// position returns the index at which an ID is, or would be inserted, in g.members.
func (g *Group) position(id string) (int, bool) {
	return slices.BinarySearchFunc(g.members, id, func(m *member, id string) int { return strings.Compare(m.id, id) })
}

// memberByInstance returns the member that holds an instance id, or nil.
func (g *Group) memberByInstance(instance *string) *member {
	if instance == nil {
		return nil
	}
	return g.byInstance[*instance]
}

// checkMember returns the member that a request names. Every request except a first Join runs this
// check, before the generation is checked. The member ID must be known, and an instance ID
// must belong to that member. That fences a static member that has been replaced (KIP-345).
func (g *Group) checkMember(id string, instance *string) (*member, coordinator.Code) {
	if instance != nil {
		switch m := g.memberByInstance(instance); {
		case m == nil:
			return nil, coordinator.UnknownMemberID
		case m.id != id:
			return nil, coordinator.FencedInstanceID
		}
	}
	if m := g.find(id); m != nil {
		return m, coordinator.None
	}
	return nil, coordinator.UnknownMemberID
}

// HasMember reports whether the group has a member with the ID.
func (g *Group) HasMember(id string) bool { return g.find(id) != nil }

// MemberIDs returns the IDs of all members.
func (g *Group) MemberIDs() []string {
	return lists.Map(g.members, func(m *member) string { return m.id })
}

// The members are a slice sorted by ID, and are found by binary search. The order makes
// results and leader election deterministic. For a few thousand members, shifting the slice is
// faster than walking a tree.

// insert adds a member at its sorted position.
func (g *Group) insert(m *member) {
	i, _ := g.position(m.id)
	g.members = slices.Insert(g.members, i, m)
	if m.instance != nil {
		if g.byInstance == nil {
			g.byInstance = make(map[string]*member)
		}
		g.byInstance[*m.instance] = m
	}
	g.addToSums(m, 1) // adds the member to the group's size totals
}

// rename changes a member's ID, and moves it to its new sorted position.
func (g *Group) rename(m *member, id string) {
	i, _ := g.position(m.id)
	g.members = slices.Delete(g.members, i, i+1)
	m.id = id
	i, _ = g.position(id)
	g.members = slices.Insert(g.members, i, m)
}

// remove removes a member. Its waiting requests fail with UNKNOWN_MEMBER_ID.
func (g *Group) remove(m *member) {
	i, _ := g.position(m.id)
	g.members = slices.Delete(g.members, i, i+1)
	g.forget(m)
	g.afterRemoval()
}

// removeWhere removes the members for which shouldRemove is true, and returns their number. It is for timeouts: it
// reports each such member that a rebalance was waiting for to OnOverdue.
func (g *Group) removeWhere(shouldRemove func(*member) bool) int {
	before := len(g.members)
	g.members = slices.DeleteFunc(g.members, func(m *member) bool {
		if !shouldRemove(m) {
			return false
		}
		if g.OnOverdue != nil && m.owesRequest(g.phase) {
			g.OnOverdue(g.id, m.identify())
		}
		g.forget(m)
		return true
	})
	g.afterRemoval()
	return before - len(g.members)
}

// forget cleans up after a member that has been deleted from g.members.
func (g *Group) forget(m *member) {
	g.failParkedCalls(m, coordinator.UnknownMemberID)
	g.addToSums(m, -1) // subtracts the member from the group's size totals
	g.setJoined(m, false)
	if m.instance != nil {
		delete(g.byInstance, *m.instance)
	}
	if g.leader == m {
		g.leader = nil
	}
}

// afterRemoval runs after members were removed. It replaces a removed leader with the member
// that has the smallest ID (Kafka picks any), or resets the group if no member is left.
func (g *Group) afterRemoval() {
	switch {
	case len(g.members) == 0:
		g.becomeEmpty()
	case g.leader == nil:
		g.leader = g.members[0]
	}
}

// setJoined records whether a member has sent JoinGroup in the current rebalance, and updates the
// count of such members.
func (g *Group) setJoined(m *member, joined bool) {
	switch {
	case joined && !m.joined:
		g.joinedCount++
	case !joined && m.joined:
		g.joinedCount--
	}
	m.joined = joined
}
