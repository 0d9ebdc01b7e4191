package consumer

import (
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// This file defines the members of a consumer group (KIP-848), and adds, updates and removes them.
// Each change also updates the group's totals, such as its estimated memory, which are checked
// against the configured limits. "Roster" means the group's member list. The receiver s is the
// state of one group.

// profile holds the settings that a member sends in its requests. It is comparable, so == detects
// whether a heartbeat has changed anything.
type profile struct {
	machine.Identity        // the IDs, rack, client host and timeouts
	assignor         string // the server-side assignor that the member requests, or ""
	subscription     *subscription
	protocols        *protocols // nil unless the member uses the classic protocol
}

// protocols holds the protocols from a classic member's JoinGroup request.
type protocols struct {
	list    []coordinator.Protocol
	version int16 // the version of Kafka's ConsumerProtocol format in the metadata
}

// member is a member of a consumer group.
type member struct {
	profile
	machine.Member             // the epoch, the deadlines and the progress towards the target
	held           []partition // sorted; the partitions that it is assigned or has yet to revoke
	target         []partition // sorted; the partitions that the assignor wants it to have

	// These fields describe the last time that the member matched its topic regex against the list of topics.
	matchedCatalog uint64    // the version of that list
	rematchAt      time.Time // when to match again, because ACLs may have changed
	// lastRematch is the number of the group's latest rematch at that time. A rematch asks the members to match again
	// (see rematch.go), so the member has yet to take part in any rematch with a higher number.
	lastRematch uint64

	index int // the position in state.Members; valid only after state.indexMembers
}

// size returns the member's estimated memory in bytes, without its subscription and partitions.
func (p *profile) size() int64 {
	n := memberBytes + p.TextSize() + len(p.assignor)
	if p.protocols != nil {
		for _, protocol := range p.protocols.list {
			n += protocolBytes + len(protocol.Name) + len(protocol.Metadata)
		}
	}
	return int64(n)
}

// rosterSize returns the bytes that the member counts towards groups.max_roster_bytes, which limits
// the size of a group's member list.
func (p *profile) rosterSize() int64 {
	return int64(len(p.ID) + len(p.Instance) + p.subscription.requestSize)
}

func (p *profile) supports(protocol string) bool {
	return slices.ContainsFunc(p.protocols.list, func(own coordinator.Protocol) bool { return own.Name == protocol })
}

// indexMembers sets the index of every member.
func (s *state) indexMembers() {
	for i, m := range s.Members {
		m.index = i
	}
}

// reserveForProfile checks that the group stays within its size limits if the profile of m is
// replaced with p, and reserves the additional memory. m is nil for a new member. The catalog,
// which lists the cluster's topics, may be nil.
func (s *state) reserveForProfile(m *member, p *profile, catalog *coordinator.Catalog) coordinator.Code {
	growth, rosterGrowth := group.Usage{Members: 1, Bytes: p.size()}, p.rosterSize()
	if m != nil {
		growth, rosterGrowth = group.Usage{Bytes: p.size() - m.size()}, rosterGrowth-m.rosterSize()
	}
	// Members with equal subscriptions share one object, whose memory is counted once. So add the
	// new subscription only if no member has it yet, and subtract the old one if only m uses it.
	if p.subscription.members == 0 {
		growth.Bytes += p.subscription.size() + s.newTopicsSize(p.subscription.topics, catalog)
		if m != nil && m.subscription.members == 1 {
			growth.Bytes -= m.subscription.size()
		}
	}
	if rosterGrowth > 0 && s.rosterBytes+rosterGrowth > s.env.Config.MaxRosterBytes {
		return coordinator.GroupMaxSizeReached
	}
	return s.ReserveGrowth(growth)
}

// putMember gives m a new profile, or adds a member if m is nil. It returns the member, and the
// reason why the group needs a new target assignment. The reason is "" if it needs none.
func (s *state) putMember(m *member, p profile) (_ *member, reason string) {
	previousAssignor := s.assignor()
	switch {
	case m == nil:
		m, reason = &member{}, "a member joined"
	case m.subscription != p.subscription:
		reason = "a member changed its subscription"
		m.dropTargets(p.subscription) // keeps only the topics of the new subscription in m.target
		fallthrough
	default:
		s.removeFromRoster(m)
	}
	m.profile = p
	s.addToRoster(m)
	// If the coordinator persists groups, the member's next response waits until this change is
	// saved.
	s.RecordChange(&m.Member)
	if reason == "" && previousAssignor != s.assignor() {
		reason = "the preferred assignor changed"
	}
	return m, reason
}

// remove ends a membership and frees the member's partitions.
func (s *state) remove(m *member) {
	s.removeFromRoster(m)
	// The group counts the members that have reached their target assignment. Setting LeaveEpoch
	// takes this member out of that count.
	s.SetProgress(&m.Member, coordinator.LeaveEpoch, machine.Settled)
	// dropTargets keeps only the subscription's topics, so an empty one clears the member's target.
	m.dropTargets(&subscription{})
	// Free every partition that the member holds. A slot is the state of one partition.
	m.release(func(*slot) bool { return true })
}

// addToRoster adds a member to the member list and to the group's totals. removeFromRoster reverses
// that.
func (s *state) addToRoster(m *member) {
	s.AddMember(m)
	s.addToTotals(m, 1)
}

func (s *state) removeFromRoster(m *member) {
	s.RemoveMember(m)
	s.addToTotals(m, -1)
}

// addToTotals adds a member to the group's totals (n = 1) or subtracts it (n = −1). The totals are
// the group's sizes, and the number of members with each subscription, assignor and protocol.
func (s *state) addToTotals(m *member, n int) {
	s.Bytes += int64(n) * m.size()
	s.rosterBytes += int64(n) * m.rosterSize()
	s.countSubscription(m.subscription, n)
	if m.assignor != "" {
		s.assignors.add(m.assignor, n)
	}
	if m.protocols == nil {
		return
	}
	s.classicMembers += n
	seen := map[string]bool{}
	for _, p := range m.protocols.list {
		if !seen[p.Name] {
			seen[p.Name] = true
			s.protocols.add(p.Name, n)
		}
	}
}

// restartSession moves the member's session deadline to one session timeout after now.
func (s *state) restartSession(m *member, now time.Time) {
	s.RenewSession(&m.Member, now.Add(m.SessionTimeout))
}

// startRebalanceTimeout starts a member's rebalance timeout, unless it is running.
func (s *state) startRebalanceTimeout(m *member, now time.Time) {
	s.StartRebalanceTimeout(&m.Member, now.Add(m.RebalanceTimeout))
}
