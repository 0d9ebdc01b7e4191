// Package spread splits each topic evenly among the members of a group.
//
// An assignor that only balances the members' totals can leave a whole topic with one member. If that is the busy
// topic, more members do not help. So an assignor first decides how many partitions each member gets, and [Evenly] then
// chooses which ones.
//
// Evenly starts again from the previous owners. A member whose total falls is a giver, and one whose total rises is a
// taker. The givers first free partitions of the topics of which they have the most above an equal share. The free
// partitions are then dealt to the takers, one of a topic at a time.
package spread

import (
	"cmp"
	"slices"
	"sort"
)

// Nobody is the owner of a partition that has none. It equals assignor.Unassigned.
const Nobody = -1

// Topic holds the owner of each partition, as the index of a member, before and after an assignment.
// Only Before may contain Nobody.
type Topic struct{ Before, After []int }

// Evenly rewrites After in topics that have the same subscribers. Each member keeps the total that
// After gives it, and either only loses partitions or only gains some, so no assignment with these
// totals moves fewer. Within those limits, it brings each member close to an equal share of each topic.
//
// It changes nothing if there is only one topic, or if no topic has several partitions.
func Evenly(topics []Topic) {
	divisible := func(t Topic) bool { return len(t.After) > 1 }
	if len(topics) < 2 || !slices.ContainsFunc(topics, divisible) {
		return
	}
	s := newSplitter(topics)
	s.release()
	s.deal()
}

type member struct {
	index int
	total int // the number of partitions that it must end with
	lacks int // how many it has yet to get; negative if it has yet to give some up

	offers []offer // its partitions, by topic, if it must give some up
}

type topic struct {
	index  int
	owners []int
	// floor and ceiling are an equal share of the topic, rounded down and up.
	floor, ceiling int
	free           []int // the partitions that need an owner
	// demand is how many more partitions must become free for each taker to reach an equal share.
	// It is multiplied by splitter.sharers, which makes it a whole number.
	demand int
}

// offer is a partition that its member could give up.
type offer struct {
	topic     *topic
	partition int
	// excess is how far the member is above an equal share of the topic, counting this partition and its lower ones. It
	// is the sum of the distances from floor and ceiling. If an equal share is 2.5 partitions, the member's fourth
	// partition has an excess of (4-2) + (4-3) = 3.
	excess int
}

// splitter is the state of one call of Evenly.
type splitter struct {
	topics  []topic
	sharers int         // the number of members that end with any partition
	givers  []*member   // the members that must give partitions up
	takers  []*member   // the members that lack partitions, sorted by descending lack
	held    map[int]int // how many partitions a taker has of a topic; see heldKey
}

func (s *splitter) heldKey(m *member, t *topic) int { return m.index*len(s.topics) + t.index }

// newSplitter resets the topics to their previous owners.
func newSplitter(topics []Topic) *splitter {
	s, members := &splitter{topics: make([]topic, len(topics))}, membersOf(topics)
	taken := 0
	for _, m := range members {
		if m.total > 0 {
			s.sharers++
		}
		if m.lacks > 0 {
			s.takers = append(s.takers, m)
			taken += m.total
		} else if m.lacks < 0 {
			s.givers = append(s.givers, m)
			m.offers = make([]offer, 0, m.total-m.lacks)
		}
	}
	byLack := func(a, b *member) int { return cmp.Or(b.lacks-a.lacks, a.index-b.index) }
	slices.SortFunc(s.takers, byLack)
	slices.SortFunc(s.givers, byLack)
	s.held = make(map[int]int, taken)
	for i, t := range topics {
		if len(t.After) > 0 {
			copy(t.After, t.Before)
			s.addTopic(i, t.After, members)
		}
	}
	return s
}

// membersOf returns the previous and the new owners, by index.
func membersOf(topics []Topic) map[int]*member {
	members := map[int]*member{}
	find := func(index int) *member {
		m := members[index]
		if m == nil {
			m = &member{index: index}
			members[index] = m
		}
		return m
	}
	for _, t := range topics {
		for p, owner := range t.After {
			m := find(owner)
			m.total++
			m.lacks++
			if t.Before[p] != Nobody {
				find(t.Before[p]).lacks--
			}
		}
	}
	return members
}

func (s *splitter) addTopic(index int, owners []int, members map[int]*member) {
	t, size := &s.topics[index], len(owners)
	*t = topic{index: index, owners: owners, floor: size / s.sharers, ceiling: (size + s.sharers - 1) / s.sharers, demand: size * len(s.takers)}
	for p, owner := range owners {
		switch m := members[owner]; {
		case m == nil:
			s.free(t, p)
		case m.lacks > 0:
			s.held[s.heldKey(m, t)]++
			t.demand -= s.sharers
		case m.lacks < 0:
			m.offer(t, p)
		}
	}
}

// offer adds a partition to the member's offers. Each one adds 1 to both distances in the excess.
func (m *member) offer(t *topic, partition int) {
	excess := -t.floor - t.ceiling
	if n := len(m.offers); n > 0 && m.offers[n-1].topic == t {
		excess = m.offers[n-1].excess
	}
	m.offers = append(m.offers, offer{t, partition, excess + 2})
}

func (s *splitter) free(t *topic, partition int) {
	t.free = append(t.free, partition)
	t.demand -= s.sharers
}

// release frees the partitions that members must give up, those with the greatest excess first.
// Among equal offers, a member chooses the topics in most demand. Otherwise all members would give
// up the same topic, and a new member would get only that one.
func (s *splitter) release() {
	for _, m := range s.givers {
		slices.SortFunc(m.offers, func(a, b offer) int { return b.excess - a.excess })
		// The member must give up -m.lacks partitions, and tie is the excess of the last of those. Offers above it are
		// freed now. The second loop chooses among the offers that equal it.
		tie := m.offers[-m.lacks-1].excess
		for _, o := range m.offers {
			if o.excess > tie {
				s.free(o.topic, o.partition)
				m.lacks++
			}
		}
		m.offers = slices.DeleteFunc(m.offers, func(o offer) bool { return o.excess != tie })
	}
	for _, m := range s.givers {
		slices.SortFunc(m.offers, func(a, b offer) int { return b.topic.demand - a.topic.demand })
		surplus := -m.lacks
		for _, o := range m.offers[:surplus] {
			s.free(o.topic, o.partition)
		}
	}
}

// deal gives out the free partitions. Takers reach the floor of every topic before they exceed that
// of any, so that the first topics do not use up the capacity that the last ones need.
func (s *splitter) deal() {
	var rest []*topic
	for i := range s.topics {
		t := &s.topics[i]
		slices.Sort(t.free)
		for limit := 1; limit <= t.floor; limit++ {
			s.dealRound(t, limit)
		}
		if len(t.free) > 0 {
			rest = append(rest, t)
		}
	}
	for above := 1; len(rest) > 0; above++ {
		for _, t := range rest {
			s.dealRound(t, t.floor+above)
		}
		rest = slices.DeleteFunc(rest, func(t *topic) bool { return len(t.free) == 0 })
	}
}

// dealRound gives one free partition of t to each taker that has fewer than limit, while any remain.
func (s *splitter) dealRound(t *topic, limit int) {
	var served []int // positions in s.takers
	for i, m := range s.takers {
		if len(t.free) == 0 || m.lacks == 0 {
			break
		}
		if key := s.heldKey(m, t); s.held[key] < limit {
			t.owners[t.free[0]] = m.index
			t.free = t.free[1:]
			s.held[key]++
			served = append(served, i)
		}
	}
	// The lack of each served taker shrinks by one. It first moves behind all takers with the same lack, so that the
	// takers stay sorted.
	for _, i := range slices.Backward(served) {
		m := s.takers[i]
		last := sort.Search(len(s.takers), func(j int) bool { return s.takers[j].lacks < m.lacks }) - 1
		s.takers[i], s.takers[last] = s.takers[last], m
		m.lacks--
	}
}
