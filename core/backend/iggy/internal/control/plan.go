package control

import (
	"bytes"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/scaleout/placement"
)

// maxReleasing bounds how many partitions one member is asked to release at a time, because their clients wait until
// they have a new leader.
const maxReleasing = 256

// step is one change of an assignment. A move takes two steps, in different plans: the first asks the leader to release
// the partition, and the second assigns the free partition to its new leader.
type step struct {
	partition backend.Partition
	// from is the assignment that the step replaces. It is the zero value if there is none.
	from protocol.Assignment
	// to is the incarnation of the new leader, or uuid.Nil for a release.
	to uuid.UUID
}

// planner finds the steps that spread the partitions evenly over the eligible members. Package placement chooses the
// leaders, and the planner compares its result with the assignments.
//
// To avoid reading every assignment after each change, it divides the topics in two. A topic is "settled" if the last
// plan found all its partitions with their intended leaders, and "open" otherwise or after it changes. A plan places
// only the open topics, on top of the load of the settled ones. If that gives no even result, it opens all topics.
//
// Like package placement, it identifies an eligible member by its index among them, in the order of node IDs.
type planner struct {
	feed   *feed
	exists func(uuid.UUID) bool

	// position and counts are the feed's position and the topics' partition counts at the last plan.
	position protocol.Position
	counts   map[uuid.UUID]int32
	// open has the open topics, or is nil if all must be opened. settled has, for each settled topic, how many of its
	// partitions each eligible member leads. load is the sum of those over all settled topics.
	open    map[uuid.UUID]bool
	settled map[uuid.UUID][]int
	load    []int
	// skewed is true if pins have made a settled topic uneven. Any change may then allow a better placement of that
	// topic, so each plan opens all topics.
	skewed bool
}

// plan returns the steps that can be taken now, and the feed's position that they are based on. A pin takes precedence
// over an even spread. The plan covers each partition of an existing topic that is within counts or has an assignment.
func (p *planner) plan(counts map[uuid.UUID]int32) ([]step, protocol.Position) {
	view, position := p.feed.latest()
	p.catchUp(position, counts)
	if p.open != nil && !p.skewed {
		if steps, even := p.place(view, false); even {
			return steps, position
		}
	}
	p.open, p.settled, p.skewed = map[uuid.UUID]bool{}, map[uuid.UUID][]int{}, false
	for id := range counts {
		p.open[id] = true
	}
	for partition := range protocol.Assignments(view) {
		p.open[partition.Topic] = true
	}
	steps, _ := p.place(view, true)
	return steps, position
}

// catchUp opens the topics that have changed since the last plan. It opens all if a member has changed, or if the feed
// cannot return all commits since then.
func (p *planner) catchUp(position protocol.Position, counts map[uuid.UUID]int32) {
	commits, err := p.feed.after(p.position)
	if err != nil || commits.Position < position {
		p.open = nil
	}
	for _, c := range commits.Changes {
		if partition, ok := metastore.SplitTopicKey(c.Key); ok && protocol.IsLeadership(c.Key) {
			p.reopen(partition.Topic)
		} else if protocol.IsLeadership(c.Key) {
			p.open = nil
		} else if id := entryID(c.Journal()); id != uuid.Nil {
			p.reopen(id)
		}
	}
	for id, count := range counts {
		if count != p.counts[id] {
			p.reopen(id)
		}
	}
	p.position, p.counts = position, counts
}

func (p *planner) reopen(id uuid.UUID) {
	if p.open == nil {
		return
	}
	for g, led := range p.settled[id] {
		p.load[g] -= led
	}
	delete(p.settled, id)
	p.open[id] = true
}

// place returns the steps for the open topics, and settles those that need none. Unless allOpen is set, it returns no
// steps and even=false if the load cannot be made even by moving only their partitions.
func (p *planner) place(view journal.View, allOpen bool) (steps []step, even bool) {
	all := protocol.ReadMembers(view)
	members := protocol.ByIncarnation(all)
	eligible := slices.DeleteFunc(all, func(m protocol.Member) bool { return !m.Eligible() })
	maps.DeleteFunc(p.open, func(id uuid.UUID, _ bool) bool { return !p.exists(id) })
	ids := slices.SortedFunc(maps.Keys(p.open), func(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) })

	releasing := map[uuid.UUID]int{}
	topics, current := make([][]protocol.Assignment, len(ids)), make([][]int, len(ids))
	gateway := func(incarnation uuid.UUID) int {
		return slices.IndexFunc(eligible, func(m protocol.Member) bool { return m.Incarnation == incarnation })
	}
	pins := map[backend.Partition]int{}
	for partition := range protocol.Chosen(view) {
		node, _ := protocol.ChosenLeader(view, members, partition)
		if g := slices.IndexFunc(eligible, func(m protocol.Member) bool { return m.Node == node }); g >= 0 {
			pins[partition] = g
		}
	}
	var pinned []placement.Slot
	for t, id := range ids {
		topics[t] = readTopic(view, id, p.counts[id])
		current[t] = slices.Repeat([]int{placement.None}, len(topics[t]))
		for i, a := range topics[t] {
			if a.Releasing {
				releasing[a.Incarnation]++
			} else if g := gateway(a.Incarnation); g >= 0 {
				current[t][i] = g
			}
			if g, ok := pins[backend.Partition{Topic: id, Index: int32(i)}]; ok { // #nosec G115 -- below an int32 count
				current[t][i], pinned = g, append(pinned, placement.Slot{Topic: t, Index: i})
			}
		}
	}
	var placed [][]int
	if allOpen {
		placed, p.load = placement.Place(len(eligible), current, pinned...), make([]int, len(eligible))
	} else if placed, even = placement.PlaceBeside(p.load, current, pinned...); !even {
		return nil, false
	}
	for t, leaders := range placed {
		staying := 0
		for i, leader := range leaders {
			s := step{partition: backend.Partition{Topic: ids[t], Index: int32(i)}, from: topics[t][i]} // #nosec G115 -- below an int32 count
			_, led := members[s.from.Incarnation]
			switch {
			case s.from.Releasing && led:
			case leader != placement.None && eligible[leader].Incarnation == s.from.Incarnation:
				staying++
			case !led && leader != placement.None:
				s.to = eligible[leader].Incarnation
				steps = append(steps, s)
			case led && releasing[s.from.Incarnation] < maxReleasing:
				releasing[s.from.Incarnation]++
				steps = append(steps, s)
			}
		}
		if staying == len(leaders) {
			p.settle(ids[t], leaders)
		}
	}
	return steps, true
}

// settle marks a topic as settled. leaders has the index of each partition's leader.
func (p *planner) settle(id uuid.UUID, leaders []int) {
	led := make([]int, len(p.load))
	for _, g := range leaders {
		led[g]++
		p.load[g]++
	}
	p.settled[id] = led
	p.skewed = p.skewed || len(leaders) > 0 && slices.Max(led)-slices.Min(led) > 1
	delete(p.open, id)
}

// readTopic returns a topic's assignments by partition, with zero values for new partitions.
func readTopic(view journal.View, id uuid.UUID, count int32) []protocol.Assignment {
	assignments := make([]protocol.Assignment, max(count, 0))
	for p, a := range protocol.AssignmentsOf(view, id) {
		if missing := int(p.Index) + 1 - len(assignments); missing > 0 {
			assignments = append(assignments, make([]protocol.Assignment, missing)...)
		}
		assignments[p.Index] = a
	}
	return assignments
}
