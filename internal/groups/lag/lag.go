// Package lag defines a group's lag, for the metrics, the console and the command line. They read
// offsets in different ways, but all ask this package which partitions count, and for how much.
//
// A partition counts if the group has committed in its topic, or if a member subscribes to that topic
// or holds a part of it. A share group is the exception: its lag follows from the state of its records,
// so the partition's leader reports it.
//
// The lag in records follows from offsets alone. The lag in time, a group's age, needs the log: [Ages] measures it inside
// the gateway, and a command gets it through [AskAges].
package lag

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// NoCommit is the committed offset of a partition that has none.
const NoCommit = -1

// Records returns the lag in a partition with the given log start and end offsets. Without a commit,
// that is the whole partition. It is never negative, although a commit may lie beyond the end.
func Records(committed, start, end int64) int64 {
	if committed < 0 {
		committed = start
	}
	return max(0, end-committed)
}

// Partition identifies a partition.
type Partition struct {
	Topic string
	Index int32
}

// Member identifies a member of a group.
type Member struct{ ID, Client, Host string }

// Group has what a group reads. Create one with [NewGroup].
type Group struct {
	// Committed has the committed offsets; add to it with [Group.Commit].
	Committed map[Partition]int64
	// Held has the partitions that are assigned, each with its member. Some may not exist.
	Held map[Partition]Member
	// Topics has the topics whose partitions count.
	Topics map[string]bool
}

// NewGroup returns a group that reads nothing.
func NewGroup() Group {
	return Group{map[Partition]int64{}, map[Partition]Member{}, map[string]bool{}}
}

// Commit adds a committed offset.
func (g Group) Commit(p Partition, offset int64) { g.Committed[p], g.Topics[p.Topic] = offset, true }

// Subscribe adds topics that a member subscribes to.
func (g Group) Subscribe(topics ...string) {
	for _, topic := range topics {
		g.Topics[topic] = true
	}
}

// Hold adds partitions that are assigned to a member.
func (g Group) Hold(m Member, topic string, partitions ...int32) {
	g.Subscribe(topic)
	for _, index := range partitions {
		g.Held[Partition{topic, index}] = m
	}
}

// MaxDecoded is the size limit for decoding a classic member's data, which takes about forty times as much memory.
const MaxDecoded = 128 << 10

// addClassicMember adds a member of the protocol type "consumer". Data that cannot be decoded adds nothing.
func (g Group) addClassicMember(m Member, metadata, assignment []byte) {
	var subscription kmsg.ConsumerMemberMetadata
	if len(metadata) <= MaxDecoded && subscription.ReadFrom(metadata) == nil {
		g.Subscribe(subscription.Topics...)
	}
	var assigned kmsg.ConsumerMemberAssignment
	if len(assignment) <= MaxDecoded && assigned.ReadFrom(assignment) == nil {
		for _, t := range assigned.Topics {
			g.Hold(m, t.Topic, t.Partitions...)
		}
	}
}

// Positions returns the committed offset, or [NoCommit], of each partition that counts. partitions
// returns the number of a topic's partitions, which is 0 if it does not exist.
func (g Group) Positions(partitions func(topic string) int32) map[Partition]int64 {
	positions := map[Partition]int64{}
	for topic := range g.Topics {
		for index := range partitions(topic) {
			positions[Partition{topic, index}] = NoCommit
		}
	}
	maps.Copy(positions, g.Committed)
	return positions
}
