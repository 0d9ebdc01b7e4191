package placement

import (
	"cmp"
	"container/heap"
	"slices"
)

// cost is the change that a step makes to the three goals of a placement, most important first.
//
// A gateway's nth partition adds n to load, and its nth partition of one topic adds n to spread. Both sums are
// therefore lowest when the numbers are even: four partitions on two gateways cost (1+2)+(1+2) = 6 if they are split
// evenly, and (1+2+3)+1 = 7 otherwise. moves counts the partitions that get a new leader.
type cost struct{ load, spread, moves int }

func (c cost) plus(d cost) cost { return cost{c.load + d.load, c.spread + d.spread, c.moves + d.moves} }
func (c cost) minus(d cost) cost {
	return cost{c.load - d.load, c.spread - d.spread, c.moves - d.moves}
}

func (c cost) less(d cost) bool {
	return cmp.Or(c.load-d.load, c.spread-d.spread, c.moves-d.moves) < 0
}

// share counts the partitions of one topic on one gateway.
type share struct {
	// planned is never below pinned. current includes pinned.
	planned, current, pinned int
}

// costOf returns the cost of the share's nth partition, without its load.
func (s *share) costOf(n int) cost {
	if n > s.current {
		return cost{spread: n, moves: 1}
	}
	return cost{spread: n}
}

// shares plans how many partitions of each topic each gateway leads. A gateway's load is its total over all topics.
//
// spreadTopics first spreads each topic evenly, which can leave the loads uneven. balance then passes partitions from
// gateway to gateway. That may take a chain of transfers: A gives a partition of one topic to B, and B one of another
// topic to C, so that only the loads of A and C change. The invariant is that no other plan with the same loads is
// cheaper.
type shares struct {
	gateways int
	all      []share // by topic, then gateway
	load     []int   // the planned total of each gateway
	// transfers has the options for each ordered pair of gateways.
	transfers []transferHeap
}

func (s *shares) of(topic, gateway int) *share { return &s.all[topic*s.gateways+gateway] }

// spreadTopics finds the cheapest plan for each topic by itself, and adds it to load. It uses the
// loads only to break ties.
func spreadTopics(load []int, current, pins [][]int) *shares {
	s := &shares{gateways: len(load), all: make([]share, len(current)*len(load)), load: load}
	for t, leaders := range current {
		for _, g := range leaders {
			if 0 <= g && g < s.gateways {
				s.of(t, g).current++
			}
		}
		for _, i := range pins[t] {
			s.of(t, leaders[i]).pinned++
			s.add(t, leaders[i], 1)
		}
		for range len(leaders) - len(pins[t]) {
			s.add(t, s.cheapestGateway(t), 1)
		}
	}
	return s
}

func (s *shares) add(topic, gateway, n int) {
	s.of(topic, gateway).planned += n
	s.load[gateway] += n
}

// nextCost returns the cost of one more partition of a topic on a gateway, without its load.
func (s *shares) nextCost(topic, gateway int) cost {
	share := s.of(topic, gateway)
	return share.costOf(share.planned + 1)
}

func (s *shares) cheapestGateway(topic int) (best int) {
	for g := range s.gateways {
		if a, b := s.nextCost(topic, g), s.nextCost(topic, best); a.less(b) || a == b && s.load[g] < s.load[best] {
			best = g
		}
	}
	return best
}

func (s *shares) even() bool { return slices.Max(s.load)-slices.Min(s.load) <= 1 }

// balance evens out the loads as far as the pins allow, by successive shortest paths.
func (s *shares) balance() {
	if s.even() {
		return
	}
	s.transfers = make([]transferHeap, s.gateways*s.gateways)
	for i := range s.all {
		for to := range s.gateways {
			s.offer(i/s.gateways, i%s.gateways, to)
		}
	}
	for s.shift() {
	}
}

// transfer is the option to pass one partition of a topic from one gateway to another.
type transfer struct {
	topic int
	cost  cost
}

// transferOf returns the transfer of a topic between two gateways, if there is one.
func (s *shares) transferOf(topic, from, to int) (transfer, bool) {
	source := s.of(topic, from)
	change := s.nextCost(topic, to).minus(source.costOf(source.planned))
	possible := from != to && source.planned > source.pinned
	return transfer{topic, change}, possible
}

// offer adds a transfer at its current cost to the options, if it is possible. An earlier entry for the same transfer
// stays in the heap until cheapest finds that it is outdated.
func (s *shares) offer(topic, from, to int) {
	if t, ok := s.transferOf(topic, from, to); ok {
		heap.Push(&s.transfers[from*s.gateways+to], t)
	}
}

// cheapest returns the cheapest transfer between two gateways. It drops the outdated ones that it finds.
func (s *shares) cheapest(from, to int) (transfer, bool) {
	for options := &s.transfers[from*s.gateways+to]; options.Len() > 0; heap.Pop(options) {
		if t, ok := s.transferOf((*options)[0].topic, from, to); ok && t == (*options)[0] {
			return t, true
		}
	}
	return transfer{}, false
}

// hop is the last transfer of the cheapest chain to a gateway, with the cost of the whole chain.
type hop struct {
	from, topic int
	cost        cost
}

// shift applies the chain of transfers that lowers the cost most, and reports whether there was one.
// Only the gateways at its two ends change their loads.
func (s *shares) shift() bool {
	hops, to, best := s.chains(), None, cost{}
	for g, h := range hops {
		if total := h.cost.plus(cost{load: s.load[g] + 1}); total.less(best) {
			to, best = g, total
		}
	}
	if to == None {
		return false
	}
	// Walk the chain backwards. Each transfer changes the cost of its topic's further transfers from and to both
	// gateways, so those are offered again.
	for h := hops[to]; h.from != None; to, h = h.from, hops[h.from] {
		s.add(h.topic, h.from, -1)
		s.add(h.topic, to, 1)
		for g := range s.gateways {
			for _, changed := range []int{h.from, to} {
				s.offer(h.topic, changed, g)
				s.offer(h.topic, g, changed)
			}
		}
	}
	return true
}

// chains returns, for each gateway, the last hop of the cheapest chain of transfers that ends there. A chain's cost
// includes the load that its first gateway sheds, but not the load that its last one gains.
//
// It runs Bellman-Ford from all gateways at once. due marks the gateways whose outgoing transfers have to be examined
// again. The invariant of shares rules out negative cycles.
func (s *shares) chains() []hop {
	hops, due := make([]hop, s.gateways), make([]bool, s.gateways)
	for g := range hops {
		hops[g], due[g] = hop{from: None, cost: cost{load: -s.load[g]}}, true
	}
	for from := 0; from >= 0; from = slices.Index(due, true) {
		due[from] = false
		for to := range hops {
			if t, ok := s.cheapest(from, to); ok && hops[from].cost.plus(t.cost).less(hops[to].cost) {
				hops[to], due[to] = hop{from, t.topic, hops[from].cost.plus(t.cost)}, true
			}
		}
	}
	return hops
}

// transferHeap implements heap.Interface, with the cheapest transfer first.
type transferHeap []transfer

func (h transferHeap) Len() int           { return len(h) }
func (h transferHeap) Less(i, j int) bool { return h[i].cost.less(h[j].cost) }
func (h transferHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *transferHeap) Push(t any)        { *h = append(*h, t.(transfer)) }

func (h *transferHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
