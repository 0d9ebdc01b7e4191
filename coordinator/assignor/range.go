package assignor

import (
	"cmp"
	"slices"
)

// Range splits each topic into consecutive ranges, one for each subscriber. Topics
// with the same subscribers and partition count are split alike, so a member gets
// the same partition numbers of each.
type Range struct{}

// Name returns "range".
func (Range) Name() string { return "range" }

// Assign implements [Assignor].
func (Range) Assign(g Group) error {
	subscribers := make([]int, len(g.Topics)) // by topic, the subscribers that have no range yet
	order := make([]int, len(g.Members))      // indexes into g.Members
	for i, m := range g.Members {
		order[i] = i
		for _, t := range m.Topics {
			subscribers[t]++
		}
	}
	// Static members come first, by instance ID, so they keep their ranges when they
	// return with new member IDs.
	slices.SortStableFunc(order, func(a, b int) int {
		x, y := g.Members[a].InstanceID, g.Members[b].InstanceID
		if x == "" || y == "" {
			return cmp.Compare(y, x) // reversed, so that "" (a dynamic member) sorts last
		}
		return cmp.Compare(x, y)
	})
	assigned := make([]int, len(g.Topics)) // by topic, the number of partitions assigned so far
	for _, m := range order {
		for _, t := range g.Members[m].Topics {
			// Owners holds each partition's member. Give m an equal share of the rest, rounded up.
			rest := g.Topics[t].Owners[assigned[t]:]
			count := (len(rest) + subscribers[t] - 1) / subscribers[t]
			for p := range count {
				rest[p] = m
			}
			assigned[t] += count
			subscribers[t]--
		}
	}
	return nil
}
