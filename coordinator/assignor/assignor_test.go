package assignor_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator/assignor"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func unassigned(partitions int) assignor.Topic {
	return assignor.Topic{Name: "t", Owners: slices.Repeat([]int{assignor.Unassigned}, partitions)}
}

func TestRange(t *testing.T) {
	t.Parallel()
	both := []int{0, 1}
	g := assignor.Group{
		Members: []assignor.Member{
			{ID: "a", Topics: both}, {ID: "b", InstanceID: "y", Topics: both}, {ID: "c", InstanceID: "x", Topics: []int{0, 1, 2}},
		},
		Topics: []assignor.Topic{unassigned(7), unassigned(2), unassigned(2)},
	}
	require.NoError(t, assignor.Run(assignor.Range{}, g))
	require.Equal(t, []int{2, 2, 2, 1, 1, 0, 0}, g.Topics[0].Owners, "static members first, by instance ID")
	require.Equal(t, []int{2, 1}, g.Topics[1].Owners)
	require.Equal(t, []int{2, 2}, g.Topics[2].Owners)
}

// randomGroup returns a group with a random previous assignment.
func randomGroup(rng *rand.Rand, homogeneous bool) assignor.Group {
	g := assignor.Group{Members: make([]assignor.Member, 1+rng.IntN(12))}
	for t := range 1 + rng.IntN(6) {
		topic, subscribers := unassigned(1+rng.IntN(20)), []int{assignor.Unassigned}
		for i := range g.Members {
			if homogeneous || i == 0 || rng.IntN(2) == 0 {
				g.Members[i].Topics = append(g.Members[i].Topics, t)
				subscribers = append(subscribers, i)
			}
		}
		for p := range topic.Owners {
			topic.Owners[p] = subscribers[rng.IntN(1+rng.IntN(len(subscribers)))]
		}
		g.Topics = append(g.Topics, topic)
	}
	return g
}

func owners(g assignor.Group) (all, load []int) {
	load = make([]int, len(g.Members))
	for _, t := range g.Topics {
		all = append(all, t.Owners...)
	}
	for _, owner := range all {
		if owner != assignor.Unassigned {
			load[owner]++
		}
	}
	return all, load
}

// fewestMoves returns how many partitions must change their owner in a homogeneous
// group. The members with the highest loads keep the extra partitions.
func fewestMoves(partitions int, load []int) (moves int) {
	slices.Sort(load)
	for i, n := range load {
		quota := partitions / len(load)
		if len(load)-i <= partitions%len(load) {
			quota++
		}
		moves += max(0, n-quota)
	}
	return moves
}

func TestUniformIsBalancedAndSticky(t *testing.T) {
	t.Parallel()
	for seed := range uint64(1000) {
		homogeneous := seed%2 == 0
		g := randomGroup(rand.New(rand.NewPCG(seed, 0)), homogeneous)
		before, loadBefore := owners(g)
		require.NoError(t, assignor.Run(assignor.Uniform{}, g))
		after, load := owners(g)
		require.NotContains(t, after, assignor.Unassigned)
		for i, topic := range g.Topics {
			for _, owner := range topic.Owners {
				for m := range g.Members {
					if g.Members[m].Subscribes(i) && load[owner] > load[m]+1 {
						t.Fatalf("seed %d: member %d should give a partition to member %d: loads %v", seed, owner, m, load)
					}
				}
			}
		}
		if homogeneous {
			moves := 0
			for p := range before {
				if before[p] != assignor.Unassigned && before[p] != after[p] {
					moves++
				}
			}
			require.Equal(t, fewestMoves(len(before), loadBefore), moves, "seed %d", seed)
		}
		require.NoError(t, assignor.Run(assignor.Uniform{}, g))
		again, _ := owners(g)
		require.Equal(t, after, again, "seed %d: a balanced assignment stays", seed)
	}
}

// Members join, alone or together, and leave. Nobody gets much more than an equal share of any topic.
func TestUniformSplitsEachTopic(t *testing.T) {
	t.Parallel()
	excess := map[int]int{} // how often a topic's largest part exceeded an equal share by each amount
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var g assignor.Group
		var all []int
		for i := range 2 + rng.IntN(5) {
			g.Topics, all = append(g.Topics, unassigned(1+rng.IntN(40))), append(all, i)
		}
		for step := range 6 {
			members := max(1, len(g.Members)+rng.IntN(5)-1)
			g.Members = make([]assignor.Member, members)
			for m := range g.Members {
				g.Members[m].Topics = slices.Clone(all)
			}
			for _, topic := range g.Topics {
				for p, owner := range topic.Owners {
					if owner >= members {
						topic.Owners[p] = assignor.Unassigned
					}
				}
			}
			require.NoError(t, assignor.Run(assignor.Uniform{}, g))
			for i, topic := range g.Topics {
				_, split := owners(assignor.Group{Members: g.Members, Topics: g.Topics[i : i+1]})
				share := (len(topic.Owners) + members - 1) / members
				excess[slices.Max(split)-share]++
				slack := 2 * min(step, 1) // the first assignment is exact
				require.LessOrEqual(t, slices.Max(split), share+slack, "seed %d, step %d: %v", seed, step, split)
			}
		}
	}
	require.Less(t, excess[1]+excess[2], excess[0]/10, excess)
}

func TestUniformSplitsTopicsOfDifferentSubscriptions(t *testing.T) {
	t.Parallel()
	g := assignor.Group{
		Members: []assignor.Member{{Topics: []int{0, 1}}, {Topics: []int{0, 1}}, {Topics: []int{2}}},
		Topics:  []assignor.Topic{{Owners: make([]int, 4)}, {Owners: make([]int, 4)}, unassigned(2)},
	}
	require.NoError(t, assignor.Run(assignor.Uniform{}, g))
	all, _ := owners(g)
	require.Equal(t, []int{0, 0, 1, 1, 0, 0, 1, 1, 2, 2}, all)
}

type plugin func(assignor.Group) error

func (plugin) Name() string                    { return "plugin" }
func (p plugin) Assign(g assignor.Group) error { return p(g) }

func TestRunChecksPlugins(t *testing.T) {
	t.Parallel()
	set := func(owners ...int) plugin {
		return func(g assignor.Group) error { g.Topics[0].Owners = owners; return nil }
	}
	for want, p := range map[string]plugin{
		"<nil>":                           set(0),
		"no luck":                         func(assignor.Group) error { return errors.New("no luck") },
		"panic: oops":                     func(assignor.Group) error { panic("oops") },
		"topic t has 1 partitions, not 2": set(0, 0),
		"partition t-0 is assigned to index 1, which is not a subscriber":  set(1),
		"partition t-0 is assigned to index 2, which is not a subscriber":  set(2),
		"partition t-0 is assigned to index -2, which is not a subscriber": set(-2),
	} {
		g := assignor.Group{Members: []assignor.Member{{ID: "a", Topics: []int{0}}, {ID: "b"}}, Topics: []assignor.Topic{unassigned(1)}}
		err := assignor.Run(p, g)
		require.Equal(t, want, fmt.Sprint(err))
		if err == nil {
			require.Equal(t, []int{0}, g.Topics[0].Owners)
		}
	}
}
