package share

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/coordinator"
)

func TestDistribute(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var previous [][]int
		for range 4 {
			members, partitions := rapid.IntRange(1, 20).Draw(t, "members"), rapid.IntRange(1, 20).Draw(t, "partitions")
			previous = append(previous, make([][]int, members)...)[:members]
			for m := range previous {
				previous[m] = slices.DeleteFunc(previous[m], func(p int) bool { return p >= partitions })
			}
			out := distribute(partitions, slices.Clone(previous))
			sharers, counts := make([]int, partitions), make([]int, members)
			for m := range out {
				slices.Sort(out[m])
				require.True(t, ascending(out[m]))
				counts[m] = len(out[m])
				for _, p := range out[m] {
					sharers[p]++
				}
			}
			require.Positive(t, slices.Min(counts), "a member has no partition")
			require.LessOrEqual(t, slices.Max(counts)-slices.Min(counts), 1)
			require.Positive(t, slices.Min(sharers), "a partition has no member")
			require.Equal(t, (members+partitions-1)/partitions, slices.Max(sharers))
			for m, again := range distribute(partitions, slices.Clone(out)) {
				require.Subset(t, again, out[m], "a balanced assignment is kept")
			}
			previous = out
		}
	})
}

// Members join and leave. Nobody gets much more than an equal share of any topic, and splitting the
// topics takes no more partitions from their members than distribute does.
func TestEachTopicIsSplit(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var topics []coordinator.Topic
		for i := range 2 + rng.IntN(4) {
			topics = append(topics, coordinator.Topic{Name: strconv.Itoa(i), Partitions: 1 + rng.Int32N(24)})
		}
		p := newPool(topics)
		var previous [][]int
		kept := func(out [][]int) (count int) {
			for m, numbers := range out {
				count += len(slices.DeleteFunc(slices.Clone(numbers), func(n int) bool { return !slices.Contains(previous[m], n) }))
			}
			return count
		}
		for range 6 {
			members := max(1, len(previous)+rng.IntN(5)-1)
			previous = append(previous, make([][]int, members)...)[:members]
			out, plain := p.split(previous), distribute(p.size, slices.Clone(previous))
			require.GreaterOrEqual(t, kept(out), kept(plain))
			require.ElementsMatch(t, slices.Concat(plain...), slices.Concat(out...))
			for m, numbers := range out {
				require.Len(t, numbers, len(plain[m]))
				for _, tp := range p.assignment(numbers) {
					i := slices.IndexFunc(topics, func(topic coordinator.Topic) bool { return topic.Name == tp.Name })
					share := (int(topics[i].Partitions) + members - 1) / members
					require.LessOrEqual(t, len(tp.Partitions), share+1, "seed %d", seed)
				}
			}
			previous = out
		}
	}
}

// Whatever happened before, one round of heartbeats gives every subscribed partition a
// member, and no member a partition that it does not subscribe to.
func TestGroupConverges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld()
		names, ids := rapid.SampledFrom([]string{"t", "u", "v"}), rapid.SampledFrom([]string{"a", "b", "c", "d", "e"})
		told := map[string]assignment{}
		beat := func(r coordinator.ShareHeartbeatRequest) {
			r.Group, r.Catalog = "g", w.catalog
			if response := w.heartbeat(t, r); response.Assignment != nil {
				told[r.MemberID] = response.Assignment
			}
			w.verify(t)
		}
		for range 15 {
			switch id := ids.Draw(t, "member"); rapid.IntRange(0, 5).Draw(t, "event") {
			case 0:
				w.setTopic(names.Draw(t, "topic"), rapid.Int32Range(0, 6).Draw(t, "partitions"))
			case 1:
				beat(coordinator.ShareHeartbeatRequest{MemberID: id, Epoch: coordinator.LeaveEpoch})
			case 2:
				w.now = w.now.Add(20 * time.Second)
			default:
				beat(coordinator.ShareHeartbeatRequest{MemberID: id, Topics: rapid.SliceOfN(names, 1, 2).Draw(t, "topics")})
			}
		}
		w.g.Tick(w.now)
		covered := map[coordinator.Partition]bool{}
		for _, m := range w.g.Members {
			beat(coordinator.ShareHeartbeatRequest{MemberID: m.ID, Epoch: m.Epoch})
			require.True(t, w.g.IsReconciled(&m.Member))
			for _, tp := range told[m.ID] {
				require.Contains(t, m.topics, tp.Name)
				for _, index := range tp.Partitions {
					covered[coordinator.Partition{Topic: tp.ID, Index: index}] = true
				}
			}
		}
		want := map[coordinator.Partition]bool{}
		for _, name := range w.g.SubscribedTopics() {
			topic, _ := w.catalog.Find(name)
			for index := range topic.Partitions {
				want[coordinator.Partition{Topic: topic.ID, Index: index}] = true
			}
		}
		require.Equal(t, want, covered)
	})
}
