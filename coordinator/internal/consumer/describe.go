package consumer

import (
	"maps"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// This file describes a group for the admin APIs. A Group has exactly one of two states: g.classic
// for the classic protocol, or g.consumer for the consumer group protocol (KIP-848). In the latter,
// m.held is a member's current assignment, and m.target its target assignment.

// Describe returns the group as DescribeGroups shows it. That API covers only classic groups, so a
// consumer group is reported as Dead, with its type.
func (g *Group) Describe() coordinator.Description {
	if g.classic != nil {
		return g.classic.Describe()
	}
	return coordinator.Description{Group: g.id, State: coordinator.Dead, Type: coordinator.TypeConsumer}
}

// Lengths returns the field lengths of what Describe returns, from which a handler computes the
// size of its response.
func (g *Group) Lengths() coordinator.Lengths {
	if g.classic != nil {
		return g.classic.Lengths()
	}
	return coordinator.Lengths{Group: g.id, State: coordinator.Dead, Type: coordinator.TypeConsumer}
}

// groupType returns the group's type, or "" if the group does not exist.
func (g *Group) groupType() string {
	if g.Empty() { // no members and no saved state
		return ""
	}
	return g.List().GroupType()
}

// SubscribedTopics returns the sorted names of a consumer group's subscribed topics.
func (g *Group) SubscribedTopics() []string {
	if g.consumer == nil {
		return nil
	}
	return g.consumer.subscribedTopics()
}

func (s *state) subscribedTopics() []string { return slices.Sorted(maps.Keys(s.subscribed)) }

// DescribeConsumer returns the group as ConsumerGroupDescribe shows it. It omits
// deleted topics from assignments.
func (g *Group) DescribeConsumer() coordinator.ConsumerDescription {
	d := coordinator.ConsumerDescription{Group: g.id, Type: g.groupType(), State: coordinator.Dead}
	s := g.consumer
	if s == nil {
		return d
	}
	d.State, d.Epoch, d.AssignmentEpoch, d.Assignor = s.State(), s.Epoch, s.AssignmentEpoch, s.assignor()
	d.Topics, d.Members = s.subscribedTopics(), make([]coordinator.ConsumerMember, len(s.Members))
	exists := func(p partition) bool { return p.topic.count > 0 } // a deleted topic has 0 partitions
	for i, m := range s.Members {
		d.Members[i] = coordinator.ConsumerMember{
			MemberID: m.ID, InstanceID: machine.NilIfZero(m.Instance), RackID: machine.NilIfZero(m.Rack), Epoch: m.Epoch,
			ClientID: m.ClientID, ClientHost: m.ClientHost, Classic: m.protocols != nil, // only JoinGroup lists protocols
			Topics: m.subscription.names, Pattern: m.subscription.pattern,
			Assignment: toResponse(m.held, exists), Target: toResponse(m.target, exists),
		}
	}
	return d
}

// ConsumerLengths returns the size of what DescribeConsumer returns.
func (g *Group) ConsumerLengths() coordinator.ConsumerLengths {
	l := coordinator.ConsumerLengths{Group: g.id, Type: g.groupType(), State: coordinator.Dead}
	s := g.consumer
	if s == nil {
		return l
	}
	l.State, l.Assignor, l.Members = s.State(), s.assignor(), len(s.Members)
	// Add takes a length and how often it occurs. sub.members is the number of members that share
	// the subscription.
	for _, sub := range s.subscriptions {
		l.Strings.Add(len(sub.pattern), sub.members)
		l.Arrays.Add(len(sub.names), sub.members)
		for _, name := range sub.names {
			l.Strings.Add(len(name), sub.members)
		}
	}
	for _, m := range s.Members {
		for _, text := range [...]string{m.ID, m.Instance, m.Rack, m.ClientID, m.ClientHost} {
			l.Strings.Add(len(text), 1)
		}
		measure(&l, m.held)
		measure(&l, m.target)
	}
	return l
}

// measure adds the size of one member's current or target assignment to l. It skips deleted topics,
// whose partition count is 0.
func measure(l *coordinator.ConsumerLengths, partitions []partition) {
	topics := 0
	for t, ofTopic := range byTopic(partitions) {
		if t.count > 0 {
			topics++
			l.Strings.Add(len(t.name), 1)
			l.Arrays.Add(len(ofTopic), 1)
			l.Partitions += len(ofTopic)
		}
	}
	l.Arrays.Add(topics, 1)
	l.Topics += topics
}
