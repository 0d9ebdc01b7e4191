package assignor

import (
	"cmp"
	"slices"
	"sort"

	"github.com/iggykafka/gateway/coordinator/internal/spread"
)

// Uniform spreads partitions evenly and keeps them with their previous owners where
// it can. In the result, a partition's owner has at most one partition more than any
// other subscriber of that topic. If all members have the same subscription, Uniform
// moves as few partitions as possible. Among topics with the same subscribers, it chooses
// the partitions that move so that each topic is split evenly too.
type Uniform struct{}

// Name returns "uniform".
func (Uniform) Name() string { return "uniform" }

// Assign implements [Assignor].
func (Uniform) Assign(g Group) error {
	b := newBalancer(g)
	pools := b.pools()
	b.placeUnassigned()
	for b.evenOut() {
	}
	for _, topics := range pools {
		spread.Evenly(topics)
	}
	return nil
}

// balancer is the state of one run of Uniform.
type balancer struct {
	topics     []Topic // Owners holds each partition's member index: first the previous, then the new
	members    []*candidate
	topicLists [][]int      // the Topics of one member for each subscription
	byLoad     []*candidate // sorted by ascending load
	round      int          // counts the calls of moveOnePartition
}

// candidate is a member and the partitions that it gets.
type candidate struct {
	index        int // in Group.Members
	position     int // in balancer.byLoad
	load         int // the number of partitions that the member has been given
	owned        []topicShare
	subscription *subscription
}

// topicShare is the partitions that a member gets of one topic.
type topicShare struct {
	topic      int
	partitions []int
}

// subscription is a set of topics, shared by the members that have it.
type subscription struct {
	topics []bool // indexed like Group.Topics; true if subscribed
	tried  int    // the last balancer.round in which the giving member had no partition of these topics
}

// newBalancer starts from the previous assignment in g. Members that share one Topics slice also
// share one subscription, so that moveOnePartition tests it only once.
func newBalancer(g Group) *balancer {
	b := &balancer{topics: g.Topics, members: make([]*candidate, len(g.Members))}
	type sliceID struct {
		first  *int
		length int
	}
	subscriptions := map[sliceID]*subscription{}
	for i, m := range g.Members {
		id := sliceID{length: len(m.Topics)}
		if id.length > 0 {
			id.first = &m.Topics[0]
		}
		sub := subscriptions[id]
		if sub == nil {
			sub = &subscription{topics: make([]bool, len(g.Topics))}
			for _, t := range m.Topics {
				sub.topics[t] = true
			}
			subscriptions[id] = sub
			b.topicLists = append(b.topicLists, m.Topics)
		}
		b.members[i] = &candidate{index: i, subscription: sub}
	}
	for t, topic := range g.Topics {
		for p, owner := range topic.Owners {
			if owner != Unassigned {
				b.members[owner].add(t, p)
				b.members[owner].load++
			}
		}
	}
	b.byLoad = slices.Clone(b.members)
	slices.SortStableFunc(b.byLoad, func(x, y *candidate) int { return cmp.Compare(x.load, y.load) })
	for i, c := range b.byLoad {
		c.position = i
	}
	return b
}

// pools groups the topics that have the same subscribers, and records their present owners. Members
// can exchange the partitions of one pool without any effect on the balance.
func (b *balancer) pools() map[string][]spread.Topic {
	// Each topic has a row of bytes, with one bit for each subscription that includes it.
	width := (len(b.topicLists) + 7) / 8
	rows := make([]byte, width*len(b.topics))
	for i, topics := range b.topicLists {
		for _, t := range topics {
			rows[t*width+i/8] |= 1 << (i % 8)
		}
	}
	pools := map[string][]spread.Topic{}
	for t, topic := range b.topics {
		row := string(rows[t*width:][:width])
		pools[row] = append(pools[row], spread.Topic{Before: slices.Clone(topic.Owners), After: topic.Owners})
	}
	delete(pools, string(make([]byte, width))) // a topic without subscribers stays unassigned
	return pools
}

func (c *candidate) add(topic, partition int) {
	if n := len(c.owned); n == 0 || c.owned[n-1].topic != topic {
		c.owned = append(c.owned, topicShare{topic: topic})
	}
	last := &c.owned[len(c.owned)-1]
	last.partitions = append(last.partitions, partition)
}

// placeUnassigned gives each unassigned partition to the subscriber with the lowest
// load.
func (b *balancer) placeUnassigned() {
	for t, topic := range b.topics {
		for p, owner := range topic.Owners {
			if owner != Unassigned {
				continue
			}
			if i := slices.IndexFunc(b.byLoad, func(c *candidate) bool { return c.subscription.topics[t] }); i >= 0 {
				b.give(b.byLoad[i], t, p)
			}
		}
	}
}

// evenOut evens out the loads. It visits the members from the highest load down, moves partitions
// away from each, and reports whether it moved any. Every move lowers the sum of the squared loads,
// so repeated calls eventually return false.
func (b *balancer) evenOut() (moved bool) {
	for i := len(b.byLoad) - 1; i > 0; i-- {
		for b.moveOnePartition(b.byLoad[i]) {
			moved = true
		}
	}
	return moved
}

// moveOnePartition moves one partition of a member to a subscriber with at least two partitions
// fewer, if there is one.
func (b *balancer) moveOnePartition(from *candidate) bool {
	b.round++
	for _, to := range b.byLoad {
		if to.load > from.load-2 {
			break
		}
		if to.subscription.tried == b.round {
			continue
		}
		for i, s := range slices.Backward(from.owned) {
			if to.subscription.topics[s.topic] {
				b.give(to, s.topic, b.take(from, i))
				return true
			}
		}
		to.subscription.tried = b.round
	}
	return false
}

// give assigns a partition, and keeps byLoad sorted.
func (b *balancer) give(c *candidate, topic, partition int) {
	b.topics[topic].Owners[partition] = c.index
	c.add(topic, partition)
	// Move c behind all members with the same load, so that byLoad stays sorted when c.load grows.
	b.swap(c, b.firstWithLoad(c.load+1)-1)
	c.load++
}

// take removes the last partition of c.owned[i] and returns it. It keeps byLoad sorted.
func (b *balancer) take(c *candidate, i int) int {
	s := &c.owned[i]
	last := len(s.partitions) - 1
	partition := s.partitions[last]
	s.partitions = s.partitions[:last]
	if last == 0 {
		c.owned = slices.Delete(c.owned, i, i+1)
	}
	b.swap(c, b.firstWithLoad(c.load))
	c.load--
	return partition
}

// firstWithLoad returns the first position in byLoad with at least the given load.
func (b *balancer) firstWithLoad(load int) int {
	return sort.Search(len(b.byLoad), func(i int) bool { return b.byLoad[i].load >= load })
}

// swap exchanges c with the candidate at a position in byLoad. A load changes by only one, so
// moving c to the edge of the run of equal loads keeps byLoad sorted.
func (b *balancer) swap(c *candidate, position int) {
	other := b.byLoad[position]
	b.byLoad[c.position], b.byLoad[position] = other, c
	other.position, c.position = c.position, position
}
