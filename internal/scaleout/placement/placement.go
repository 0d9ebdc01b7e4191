// Package placement decides which gateway leads each partition.
//
// A pinned partition stays with its leader. For the others, a placement has three goals, in this order:
//
//  1. All gateways lead the same number of partitions, as nearly as possible.
//  2. So they do within each topic.
//  3. As few partitions as possible move.
//
// Without pins, the numbers of any two gateways differ by at most one, both in total and within
// each topic. Pins that crowd a gateway push the partitions of other topics away from it.
//
// The number of each topic's partitions on each gateway is a minimum-cost flow problem (shares.go).
package placement

import "slices"

// None is the leader of a partition that has none.
const None = -1

// Slot is a partition, by its indexes in the arguments of Place.
type Slot struct{ Topic, Index int }

// Place returns the leaders that partitions should have, given those that they have. Both are
// indexed by topic and partition. Gateways are numbered from 0, and any other leader counts as
// None. The result is deterministic, and all None if there is no gateway. Each pinned partition
// must have a leader.
func Place(gateways int, current [][]int, pinned ...Slot) [][]int {
	placed, _ := place(make([]int, gateways), current, pinned, true)
	return placed
}

// PlaceBeside is Place for only some of the topics. The other topics stay where they are, and load has the number of
// their partitions that each gateway leads. even reports whether the gateways' totals then differ by at most one. If
// they do not, the caller has to use Place for all topics.
func PlaceBeside(load []int, current [][]int, pinned ...Slot) (placed [][]int, even bool) {
	return place(slices.Clone(load), current, pinned, false)
}

func place(load []int, current [][]int, pinned []Slot, balance bool) (placed [][]int, even bool) {
	gateways := len(load)
	placed = make([][]int, len(current))
	if gateways == 0 {
		for t, leaders := range current {
			placed[t] = slices.Repeat([]int{None}, len(leaders))
		}
		return placed, true
	}
	pins := make([][]int, len(current))
	for _, s := range pinned {
		pins[s.Topic] = append(pins[s.Topic], s.Index)
	}
	shares := spreadTopics(load, current, pins)
	if balance {
		shares.balance()
	}
	quota := make([]int, gateways)
	for t, leaders := range current {
		for g := range quota {
			quota[g] = shares.of(t, g).planned
		}
		placed[t] = fill(leaders, pins[t], quota)
	}
	return placed, shares.even()
}

// fill returns the leaders of one topic's partitions, given in quota how many of them each gateway is to lead. A
// pinned partition keeps its leader, and so does any other while that leader has quota left. The remaining partitions
// go to the gateways in turn. fill uses quota up.
func fill(leaders, pins, quota []int) []int {
	placed := slices.Repeat([]int{None}, len(leaders))
	for _, i := range pins {
		placed[i] = leaders[i]
		quota[leaders[i]]--
	}
	for i, g := range leaders {
		if placed[i] == None && 0 <= g && g < len(quota) && quota[g] > 0 {
			placed[i] = g
			quota[g]--
		}
	}
	next := 0
	for i := range placed {
		for ; placed[i] == None; next = (next + 1) % len(quota) {
			if quota[next] > 0 {
				quota[next]--
				placed[i] = next
			}
		}
	}
	return placed
}
