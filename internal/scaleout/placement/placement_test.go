package placement_test

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/scaleout/placement"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// random returns topics whose leaders include None and a gateway that has left.
func random(r *rand.Rand, gateways, topics, partitions int) [][]int {
	current, used := make([][]int, 1+r.IntN(topics)), 1+r.IntN(gateways+2)
	for t := range current {
		for range r.IntN(partitions + 1) {
			current[t] = append(current[t], (r.IntN(used)+1)%(gateways+2)-1)
		}
	}
	return current
}

func count(gateways int, topics ...[]int) []int {
	counts := make([]int, gateways)
	for _, g := range slices.Concat(topics...) {
		if 0 <= g && g < gateways {
			counts[g]++
		}
	}
	return counts
}

func even(counts []int) bool { return slices.Max(counts)-slices.Min(counts) <= 1 }

func changes(from, to [][]int) (n int) {
	for t := range from {
		for i := range from[t] {
			if from[t][i] != to[t][i] {
				n++
			}
		}
	}
	return n
}

func requireEven(t *testing.T, gateways int, placed [][]int) {
	t.Helper()
	require.True(t, even(count(gateways, placed...)), "in total: %v", placed)
	for _, leaders := range placed {
		require.True(t, even(count(gateways, leaders)), "in a topic: %v", leaders)
		require.False(t, slices.ContainsFunc(leaders, func(g int) bool { return g < 0 || g >= gateways }), "%v", leaders)
	}
}

// fewestChanges tries every choice of the gateways that lead one more partition of each topic.
func fewestChanges(current [][]int, loads []int) int {
	if len(current) == 0 {
		if even(loads) {
			return 0
		}
		return math.MaxInt32
	}
	n, gateways, best := len(current[0]), len(loads), math.MaxInt32
	led := count(gateways, current[0])
	for chosen := range uint(1) << gateways {
		if bits.OnesCount(chosen) != n%gateways {
			continue
		}
		next, changed := slices.Clone(loads), n
		for g := range next {
			quota := n/gateways + int(chosen>>g&1)
			next[g] += quota
			changed -= min(quota, led[g])
		}
		best = min(best, changed+fewestChanges(current[1:], next))
	}
	return best
}

func TestFewestMoves(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 1500 {
		gateways := 1 + r.IntN(4)
		current := random(r, gateways, 6, 6)
		placed := placement.Place(gateways, current)
		requireEven(t, gateways, placed)
		require.Equal(t, fewestChanges(current, make([]int, gateways)), changes(current, placed), "%d gateways: %v", gateways, current)
	}
}

// The controller moves some partitions at a time, and plans again. That must add no move.
func TestPartialMovesConverge(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for range 100 {
		gateways := 1 + r.IntN(10)
		current := random(r, gateways, 30, 14)
		placed := placement.Place(gateways, current)
		for left := changes(current, placed); left > 0; {
			requireEven(t, gateways, placed)
			for topic := range current {
				for i, g := range placed[topic] {
					if g != current[topic][i] && r.IntN(2) == 0 {
						current[topic][i] = g
						left--
					}
				}
			}
			placed = placement.Place(gateways, current)
			require.Equal(t, left, changes(current, placed))
		}
	}
}

func TestPinsStayAndPlansConverge(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	for range 1000 {
		gateways := 1 + r.IntN(5)
		current := random(r, gateways, 8, 8)
		var pins []placement.Slot
		for topic, leaders := range current {
			for i, g := range leaders {
				if 0 <= g && g < gateways && r.IntN(3) == 0 {
					pins = append(pins, placement.Slot{Topic: topic, Index: i})
				}
			}
		}
		for plans := 0; ; plans++ {
			placed := placement.Place(gateways, current, pins...)
			require.Equal(t, len(slices.Concat(current...)), len(slices.DeleteFunc(slices.Concat(placed...), func(g int) bool { return g < 0 || g >= gateways })))
			for _, s := range pins {
				require.Equal(t, current[s.Topic][s.Index], placed[s.Topic][s.Index])
			}
			if changes(current, placed) == 0 {
				break
			}
			require.Less(t, plans, 5, "%d gateways, pins %v: %v", gateways, pins, current)
			current = placed
		}
	}
}

func TestOtherPartitionsMakeRoomForPins(t *testing.T) {
	require.Equal(t, [][]int{{1, 1, 0, 0}}, placement.Place(2, [][]int{{0, 0, 0, 0}}, placement.Slot{Index: 2}, placement.Slot{Index: 3}))
	require.Equal(t, [][]int{{0, 1, 0, 0}}, placement.Place(2, [][]int{{0, 0, 0, 0}}, placement.Slot{}, placement.Slot{Index: 2}, placement.Slot{Index: 3}))
	for pinned := range 2 {
		placed := placement.Place(2, [][]int{{0}, {0}}, placement.Slot{Topic: pinned})
		require.Equal(t, []int{0, 1}, []int{placed[pinned][0], placed[1-pinned][0]})
	}
}

func TestOtherTopicsMakeRoomForPins(t *testing.T) {
	var pins []placement.Slot
	for i := range 6 {
		pins = append(pins, placement.Slot{Index: i})
	}
	placed := placement.Place(3, [][]int{{1, 1, 1, 1, 1, 1}, {0, 1, 2, 0, 1, 2}}, pins...)
	require.Equal(t, [][]int{{1, 1, 1, 1, 1, 1}, {0, 0, 2, 0, 2, 2}}, placed)
}

// goals rates a placement by the package's three goals. Lower is better.
func goals(gateways int, current, placed [][]int) []int {
	squares := func(counts []int) (sum int) {
		for _, n := range counts {
			sum += n * n
		}
		return sum
	}
	spread := 0
	for _, leaders := range placed {
		spread += squares(count(gateways, leaders))
	}
	return []int{squares(count(gateways, placed...)), spread, changes(current, placed)}
}

// bestGoals tries every leader for each of the free partitions.
func bestGoals(gateways int, current, placed [][]int, free []placement.Slot) (best []int) {
	if len(free) == 0 {
		return goals(gateways, current, placed)
	}
	for g := range gateways {
		placed[free[0].Topic][free[0].Index] = g
		if found := bestGoals(gateways, current, placed, free[1:]); best == nil || slices.Compare(found, best) < 0 {
			best = found
		}
	}
	return best
}

func TestPlacementWithPinsIsTheBest(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 4))
	for range 300 {
		gateways := 2 + r.IntN(2)
		current := random(r, gateways, 4, 5)
		var pins, free []placement.Slot
		for topic, leaders := range current {
			for i := range leaders {
				if slot := (placement.Slot{Topic: topic, Index: i}); len(free) < 6 && r.IntN(2) == 0 {
					free = append(free, slot)
				} else {
					leaders[i], pins = r.IntN(1+r.IntN(gateways)), append(pins, slot)
				}
			}
		}
		placed := placement.Place(gateways, current, pins...)
		got := goals(gateways, current, placed)
		require.Equal(t, bestGoals(gateways, current, placed, free), got, "%d gateways, pins %v: %v", gateways, pins, current)
	}
}

func TestJoinsMoveOnlyTheNewShare(t *testing.T) {
	const total = 10_000
	for _, partitions := range []int{1, 100, total} {
		current := placement.Place(1, slices.Repeat([][]int{make([]int, partitions)}, total/partitions))
		for _, gateways := range []int{9, 10} {
			placed := placement.Place(gateways, current)
			requireEven(t, gateways, placed)
			require.Equal(t, map[int]int{9: total - 1112, 10: 1000}[gateways], changes(current, placed))
			current = placed
		}
		require.Equal(t, 1000, changes(current, placement.Place(9, current)), "only those of the gateway that leaves")
	}
}

func TestNoGateways(t *testing.T) {
	require.Equal(t, [][]int{{placement.None, placement.None}}, placement.Place(0, [][]int{{0, 1}}))
}
