package placement

import (
	"math"
	"slices"
)

// pinCost is what the move of a pinned partition counts as. It is never made, so a few real moves are better.
const pinCost = 3

// extra is the option of one gateway to lead one more partition of a topic than all do.
type extra struct {
	taken bool
	// saves is 1 if the gateway already leads that many, so that taking it saves a move. It is
	// pinCost if that many are pinned to it.
	saves int8
}

// extras is a choice of extras that has the fewest moves of all with the same loads.
type extras struct {
	gateways int
	all      []extra // by topic, then gateway
	load     []int   // the number that each gateway has taken
	// transfers has, for a pair of gateways and a cost of -pinCost to pinCost moves, the topics whose
	// extra can pass from the first to the second. Outdated entries are dropped when they are found.
	transfers [][2*pinCost + 1][]int
}

func (e *extras) of(topic, gateway int) *extra { return &e.all[topic*e.gateways+gateway] }

// chooseExtras makes the choice with the fewest moves. It uses the loads only to break ties.
func chooseExtras(load []int, current, pins [][]int) *extras {
	gateways := len(load)
	e := &extras{gateways: gateways, all: make([]extra, len(current)*gateways), load: load}
	led, left := make([]int, gateways), make([]int, len(current))
	for t, leaders := range current {
		clear(led)
		for _, g := range leaders {
			if 0 <= g && g < gateways {
				if led[g]++; led[g] > len(leaders)/gateways {
					e.of(t, g).saves = 1
				}
			}
		}
		clear(led)
		for _, i := range pins[t] {
			if led[leaders[i]]++; led[leaders[i]] > len(leaders)/gateways {
				e.of(t, leaders[i]).saves = pinCost
			}
		}
		left[t] = len(leaders) % gateways
	}
	for _, saves := range []int8{pinCost, 1, 0} {
		for t := range left {
			for left[t] > 0 && e.take(t, saves) {
				left[t]--
			}
		}
	}
	return e
}

// take gives an extra of a topic to the least loaded gateway at which it saves that many moves.
func (e *extras) take(topic int, saves int8) bool {
	best := None
	for g, load := range e.load {
		if x := e.of(topic, g); !x.taken && x.saves == saves && (best == None || load < e.load[best]) {
			best = g
		}
	}
	if best != None {
		e.of(topic, best).taken = true
		e.load[best]++
	}
	return best != None
}

// balance evens out the loads, by successive shortest paths.
func (e *extras) balance() {
	total := 0
	for _, load := range e.load {
		total += load
	}
	low, high := total/e.gateways, (total+e.gateways-1)/e.gateways
	if slices.Min(e.load) >= low && slices.Max(e.load) <= high {
		return
	}
	e.transfers = make([][2*pinCost + 1][]int, e.gateways*e.gateways)
	for i, x := range e.all {
		if x.taken {
			for to := range e.gateways {
				e.offer(i/e.gateways, i%e.gateways, to)
			}
		}
	}
	for slices.Max(e.load) > high {
		e.shift(high)
	}
	for slices.Min(e.load) < low {
		e.shift(low)
	}
}

// offer lists a transfer, if it is possible.
func (e *extras) offer(topic, from, to int) {
	if a, b := e.of(topic, from), e.of(topic, to); a.taken && !b.taken {
		topics := &e.transfers[from*e.gateways+to][a.saves-b.saves+pinCost]
		*topics = append(*topics, topic)
	}
}

// cheapest returns the transfer between two gateways that adds the fewest moves.
func (e *extras) cheapest(from, to int) (topic, cost int, ok bool) {
	byCost := &e.transfers[from*e.gateways+to]
	for i := range byCost {
		for len(byCost[i]) > 0 {
			last := len(byCost[i]) - 1
			if t := byCost[i][last]; e.of(t, from).taken && !e.of(t, to).taken {
				return t, i - pinCost, true
			}
			byCost[i] = byCost[i][:last]
		}
	}
	return 0, 0, false
}

// hop is the last transfer of the cheapest chain to a gateway, with the cost of the chain.
type hop struct{ from, topic, cost int }

// shift takes one extra from a gateway above a load and gives one to a gateway below it. A
// chain exists, because the former has the extra of some topic that the latter lacks.
func (e *extras) shift(load int) {
	hops, to := e.chains(load), None
	for g := range hops {
		if e.load[g] < load && (to == None || hops[g].cost < hops[to].cost) {
			to = g
		}
	}
	for h := hops[to]; h.from != None; to, h = h.from, hops[h.from] {
		e.of(h.topic, h.from).taken, e.of(h.topic, to).taken = false, true
		e.load[h.from]--
		e.load[to]++
		for g := range e.gateways {
			e.offer(h.topic, to, g)
			e.offer(h.topic, g, h.from)
		}
	}
}

// chains runs Bellman-Ford from the gateways above a load. The invariant of extras rules out
// negative cycles.
func (e *extras) chains(load int) []hop {
	hops, due := make([]hop, e.gateways), make([]bool, e.gateways)
	for g := range hops {
		hops[g] = hop{from: None, cost: math.MaxInt}
		if e.load[g] > load {
			hops[g].cost, due[g] = 0, true
		}
	}
	for from := slices.Index(due, true); from >= 0; from = slices.Index(due, true) {
		due[from] = false
		for to := range hops {
			if topic, cost, ok := e.cheapest(from, to); ok && hops[from].cost+cost < hops[to].cost {
				hops[to], due[to] = hop{from, topic, hops[from].cost + cost}, true
			}
		}
	}
	return hops
}
