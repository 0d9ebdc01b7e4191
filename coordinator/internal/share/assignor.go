package share

import (
	"cmp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/spread"
)

// simpleAssign returns each member's target assignment, by the rules of Kafka's simple assignor.
// If all members subscribe to the same topics, all partitions form one pool. Otherwise
// each topic is a pool of its own, for the members that subscribe to it.
func simpleAssign(members []*member, topics []coordinator.Topic) []assignment {
	targets := make([]assignment, len(members))
	subscribers := map[string][]int{} // for each topic name, the indexes of its subscribers in members
	sameTopics := true
	for i, m := range members {
		sameTopics = sameTopics && slices.Equal(m.topics, members[0].topics)
		for _, name := range m.topics {
			subscribers[name] = append(subscribers[name], i)
		}
	}
	topics = slices.DeleteFunc(slices.Clone(topics), func(t coordinator.Topic) bool { return subscribers[t.Name] == nil || t.Partitions <= 0 })
	topicsPerPool := 1
	if sameTopics {
		topicsPerPool = max(1, len(topics))
	}
	load := make([]int, len(members)) // how many partitions each member has got so far
	for poolTopics := range slices.Chunk(topics, topicsPerPool) {
		p, indexes := newPool(poolTopics), subscribers[poolTopics[0].Name]
		// Partitions that do not divide evenly go to the members that got the fewest from
		// earlier pools.
		slices.SortStableFunc(indexes, func(a, b int) int { return cmp.Compare(load[a], load[b]) })
		previous := make([][]int, len(indexes))
		for i, index := range indexes {
			previous[i] = p.partitionNumbers(members[index].target)
		}
		for i, numbers := range p.split(previous) {
			load[indexes[i]] += len(numbers)
			targets[indexes[i]] = append(targets[indexes[i]], p.assignment(numbers)...)
		}
	}
	return targets
}

// pool is a set of topics whose partitions are distributed together. It numbers all their
// partitions consecutively from 0, so that distribute can work with plain integers.
type pool struct {
	topics []coordinator.Topic
	first  []int // the number of each topic's partition 0
	size   int   // the total number of partitions
}

func newPool(topics []coordinator.Topic) pool {
	p := pool{topics: topics}
	for _, t := range topics {
		p.first = append(p.first, p.size)
		p.size += int(t.Partitions)
	}
	return p
}

// split is like distribute, but also splits each of the pool's topics evenly.
func (p pool) split(previous [][]int) [][]int {
	out := distribute(p.size, slices.Clone(previous))
	if len(p.topics) == 1 || len(previous) > p.size { // in the second case, members share every partition
		return out
	}
	// Each partition now has exactly one member. Convert both assignments to owners by partition, let spread.Evenly
	// exchange partitions between the members, and convert the result back.
	before, after := slices.Repeat([]int{spread.Nobody}, p.size), make([]int, p.size)
	for m, numbers := range out {
		for _, n := range numbers {
			after[n] = m
		}
		out[m] = numbers[:0]
	}
	for m, numbers := range previous {
		for _, n := range numbers {
			if before[n] != after[n] { // of several previous members, the one that has kept it counts
				before[n] = m
			}
		}
	}
	topics := make([]spread.Topic, len(p.topics))
	for i, t := range p.topics {
		topics[i] = spread.Topic{Before: before[p.first[i]:][:t.Partitions], After: after[p.first[i]:][:t.Partitions]}
	}
	spread.Evenly(topics)
	for n, m := range after {
		out[m] = append(out[m], n)
	}
	return out
}

// partitionNumbers returns the numbers of an assignment's partitions that are in the pool.
func (p pool) partitionNumbers(a assignment) (numbers []int) {
	for i, t := range p.topics {
		at, ok := slices.BinarySearchFunc(a, t.Name, func(tp coordinator.TopicPartitions, name string) int { return strings.Compare(tp.Name, name) })
		if !ok || a[at].ID != t.ID {
			continue
		}
		for _, index := range a[at].Partitions {
			if index < t.Partitions {
				numbers = append(numbers, p.first[i]+int(index))
			}
		}
	}
	return numbers
}

// assignment converts the pool's partition numbers back to topics and partitions. It sorts its
// argument.
func (p pool) assignment(numbers []int) (a assignment) {
	slices.Sort(numbers)
	for _, n := range numbers {
		i, exact := slices.BinarySearch(p.first, n)
		if !exact {
			i--
		}
		if t := p.topics[i]; len(a) == 0 || a[len(a)-1].Name != t.Name {
			a = append(a, coordinator.TopicPartitions{ID: t.ID, Name: t.Name})
		}
		last := &a[len(a)-1]
		last.Partitions = append(last.Partitions, int32(n-p.first[i])) // #nosec G115 -- below the topic's partition count
	}
	return a
}

// distribute assigns a pool's partitions, which are numbered from 0. previous holds each member's
// earlier partitions, and the result holds its new ones. If there are more members than partitions,
// each partition is shared by just enough members for every member to get one. The members'
// partition counts differ by at most one. Within that limit, members keep their earlier partitions.
func distribute(partitions int, previous [][]int) [][]int {
	members := len(previous)
	// sharing is the number of members per partition, and quota the number of partitions per
	// member. extras is how many members get one partition more than quota.
	sharing := (members + partitions - 1) / partitions
	quota, extras := sharing*partitions/members, sharing*partitions%members
	// out[m] is the result for member m, and sharers[p] counts the members that have partition p.
	out, sharers := make([][]int, members), make([]int, partitions)
	give := func(m, p int) {
		out[m] = append(out[m], p)
		sharers[p]++
	}
	// keep gives member m its earlier partitions until it has limit of them. It skips those that
	// already have enough members.
	keep := func(m, limit int) {
		for ; len(previous[m]) > 0 && len(out[m]) < limit; previous[m] = previous[m][1:] {
			if p := previous[m][0]; sharers[p] < sharing {
				give(m, p)
			}
		}
	}
	// First, each member keeps up to quota partitions. Then, while extras remain, members that had
	// more keep one more.
	for m := range members {
		keep(m, quota)
	}
	for m := 0; m < members && extras > 0; m++ {
		if keep(m, quota+1); len(out[m]) > quota {
			extras--
		}
	}

	// Queue each member once for every partition that it still needs, in round-robin order. The
	// remaining partitions are then handed out along the queue.
	var queue []int
	for round := range quota + 1 {
		for m := range members {
			if len(out[m]) <= round && (round < quota || extras > 0) {
				queue = append(queue, m)
				extras -= round / quota // subtracts 1 only in the last round, which gives out the extras
			}
		}
	}
	for p := range partitions {
		for sharers[p] < sharing {
			// Find the first queued member that does not have this partition yet.
			next := slices.IndexFunc(queue, func(m int) bool { return sharers[p] == 0 || !slices.Contains(out[m], p) })
			if next < 0 { // every member that still needs a partition already has this one
				break
			}
			give(queue[next], p)
			queue[next] = queue[0] // with the next line, removes the served member without shifting the queue
			queue = queue[1:]
		}
	}
	return out
}
