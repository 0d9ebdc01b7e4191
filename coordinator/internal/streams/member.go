package streams

import (
	"cmp"
	"math"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams/sticky"
)

// This file adds, updates and removes the members of a streams group. It also maintains the group's
// size totals. The "roster" is the group's list of members.

// profile holds the values that a member sends in its requests.
type profile struct {
	attributes
	tags []coordinator.KeyValue // sorted by key
	// offsets and endOffsets report the member's progress in its tasks' changelogs. They are only
	// hints for the assignor, and are not saved.
	offsets, endOffsets []coordinator.TaskOffset
}

// attributes holds the fields of a profile that can be compared with ==.
type attributes struct {
	machine.Identity
	process       string               // identifies the application instance, whose members share a state directory
	endpoint      coordinator.Endpoint // zero for none
	topologyEpoch int32
}

// member is a member of a streams group, which is one stream thread.
type member struct {
	machine.Member
	profile
	held   map[task]holding  // the tasks that it is assigned or has yet to revoke
	target sticky.Assignment // the tasks that the assignor wants it to have
}

// textSize is the length of all strings in a profile.
func (p *profile) textSize() int {
	n := p.TextSize() + len(p.process) + len(p.endpoint.Host)
	for _, tag := range p.tags {
		n += len(tag.Key) + len(tag.Value)
	}
	for _, offsets := range [...][]coordinator.TaskOffset{p.offsets, p.endOffsets} {
		for _, offset := range offsets {
			n += len(offset.Subtopology)
		}
	}
	return n
}

// tagAndOffsetCount returns the number of tags and task offsets, for size estimates.
func (p *profile) tagAndOffsetCount() int { return len(p.tags) + len(p.offsets) + len(p.endOffsets) }

// size returns the member's estimated memory in bytes, without its tasks.
func (p *profile) size() int64 {
	return int64(memberBytes + p.tagAndOffsetCount()*tagOrOffsetBytes + p.textSize())
}

// dropOffsets removes the task offsets, and returns the memory that they took.
func (p *profile) dropOffsets() int64 {
	before := p.size()
	p.offsets, p.endOffsets = nil, nil
	return before - p.size()
}

// rosterSize is what the member counts towards groups.max_roster_bytes.
func (p *profile) rosterSize() int64 { return int64(len(p.ID) + len(p.Instance)) }

func (p *profile) hasEndpoint() bool { return p.endpoint != coordinator.Endpoint{} }

func (p *profile) tag(key string) (value string, ok bool) {
	i, ok := slices.BinarySearchFunc(p.tags, key, func(tag coordinator.KeyValue, key string) int { return cmp.Compare(tag.Key, key) })
	if !ok {
		return "", false
	}
	return p.tags[i].Value, true
}

// putMember gives m a new profile, or adds a member if m is nil. It returns the member, and
// the reason why the group needs a new assignment, or "" if it needs none.
func (g *Group) putMember(m *member, p profile) (_ *member, reason string) {
	switch {
	case m == nil:
		m, reason = &member{held: map[task]holding{}}, "a member joined"
	case m.attributes == p.attributes && slices.Equal(m.tags, p.tags): // at most the task offsets have changed, and they are not saved
		g.Bytes += p.size() - m.size()
		m.profile = p
		return m, ""
	default:
		if m.ID != p.ID { // a static member has rejoined under a new member ID
			g.resetStaticMember(m, coordinator.JoinEpoch)
		}
		if m.process != p.process || m.Rack != p.Rack || m.topologyEpoch != p.topologyEpoch || !slices.Equal(m.tags, p.tags) {
			reason = "a member's metadata changed"
		}
		if m.endpoint != p.endpoint {
			g.endpointsChanged()
		}
		g.removeFromRoster(m)
	}
	processChanged := m.process != p.process
	m.profile = p
	g.addToRoster(m)
	// A process must not have a task twice, so drop m's tasks that another member of it already has.
	if processChanged {
		g.dropDuplicateTasks(m)
	}
	// If the group is persistent, the member's next response must wait until this change is saved.
	g.RecordChange(&m.Member)
	return m, reason
}

// remove ends a membership and frees the member's tasks.
func (g *Group) remove(m *member) {
	g.removeFromRoster(m)
	// The group counts the members that have reached their target assignment. Setting the epoch to
	// LeaveEpoch takes m out of that count. Settled means that m has no tasks to revoke or wait for.
	g.SetProgress(&m.Member, coordinator.LeaveEpoch, machine.Settled)
	for t := range m.held {
		g.setHolding(m, t, holding{}) // an empty holding (no role) removes the task from the member
	}
	if m.hasEndpoint() {
		g.endpointsChanged()
	}
}

// addToRoster adds a member to the member list and to the group's totals. removeFromRoster reverses
// that.
func (g *Group) addToRoster(m *member) {
	g.AddMember(m)
	g.addToTotals(m, 1)
}

func (g *Group) removeFromRoster(m *member) {
	g.RemoveMember(m)
	g.addToTotals(m, -1)
}

// addToTotals adds a member to the group's totals (n = 1) or subtracts it (n = −1).
func (g *Group) addToTotals(m *member, n int) {
	g.Bytes += int64(n) * m.size()
	g.rosterBytes += int64(n) * m.rosterSize()
	if m.hasEndpoint() {
		g.endpointCount += n
	}
}

// endpointsChanged increments the endpoint epoch, which wraps around to 1. Every member then gets
// the endpoints for interactive queries again.
func (g *Group) endpointsChanged() { g.endpointEpoch = g.endpointEpoch%math.MaxInt32 + 1 }
