package control

import (
	"bytes"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/placement"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// maxReleasing bounds the partitions that one member stops at a time. Their clients wait meanwhile.
const maxReleasing = 256

// step assigns a free partition, or asks its leader to release it.
type step struct {
	partition backend.Partition
	// from is the assignment that the step replaces. It is the zero value if there is none.
	from protocol.Assignment
	// to is the incarnation of the new leader, or uuid.Nil for a release.
	to uuid.UUID
}

// plan returns the steps toward an even placement that can be taken now. Pins come first. It covers
// the partitions that are counted or have an assignment, of the topics that exist.
func plan(view journal.View, counts map[uuid.UUID]int32, exists func(uuid.UUID) bool) (steps []step) {
	all := protocol.ReadMembers(view)
	members := protocol.ByIncarnation(all)
	eligible := slices.DeleteFunc(all, func(m protocol.Member) bool { return !m.Eligible() })
	topics := readTopics(view, counts)
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(topics)), func(id uuid.UUID) bool { return !exists(id) })
	slices.SortFunc(ids, func(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) })

	releasing := map[uuid.UUID]int{}
	current := make([][]int, len(ids))
	gateway := func(incarnation uuid.UUID) int {
		return slices.IndexFunc(eligible, func(m protocol.Member) bool { return m.Incarnation == incarnation })
	}
	pins := maps.Collect(protocol.Pins(view))
	var pinned []placement.Slot
	for t, id := range ids {
		current[t] = slices.Repeat([]int{placement.None}, len(topics[id]))
		for i, a := range topics[id] {
			if a.Releasing {
				releasing[a.Incarnation]++
			} else if g := gateway(a.Incarnation); g >= 0 {
				current[t][i] = g
			}
			if g := gateway(pins[backend.Partition{Topic: id, Index: int32(i)}]); g >= 0 { // #nosec G115 -- below an int32 count
				current[t][i], pinned = g, append(pinned, placement.Slot{Topic: t, Index: i})
			}
		}
	}
	for t, leaders := range placement.Place(len(eligible), current, pinned...) {
		for i, leader := range leaders {
			s := step{partition: backend.Partition{Topic: ids[t], Index: int32(i)}, from: topics[ids[t]][i]} // #nosec G115 -- below an int32 count
			_, led := members[s.from.Incarnation]
			stays := leader != placement.None && eligible[leader].Incarnation == s.from.Incarnation
			switch {
			case !led && leader != placement.None:
				s.to = eligible[leader].Incarnation
				steps = append(steps, s)
			case led && !stays && !s.from.Releasing && releasing[s.from.Incarnation] < maxReleasing:
				releasing[s.from.Incarnation]++
				steps = append(steps, s)
			}
		}
	}
	return steps
}

// readTopics returns the assignments of each topic by partition, with zero values for new partitions.
func readTopics(view journal.View, counts map[uuid.UUID]int32) map[uuid.UUID][]protocol.Assignment {
	topics := make(map[uuid.UUID][]protocol.Assignment, len(counts))
	for id, count := range counts {
		topics[id] = make([]protocol.Assignment, max(count, 0))
	}
	for p, a := range protocol.Assignments(view) {
		if missing := int(p.Index) + 1 - len(topics[p.Topic]); missing > 0 {
			topics[p.Topic] = append(topics[p.Topic], make([]protocol.Assignment, missing)...)
		}
		topics[p.Topic][p.Index] = a
	}
	return topics
}
