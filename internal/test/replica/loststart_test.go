//go:build synctests

package replica

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

func (s *scene) partition(g *sim.Gateway, topic string, index int32) backend.Partition {
	s.t.Helper()
	found, err := g.Backend().Topic(s.t.Context(), topic)
	require.NoError(s.t, err)
	return backend.Partition{Topic: found.ID, Index: index}
}

// startOf returns the log start offset of a partition of orders.
func (s *scene) startOf(g *sim.Gateway, index int32) int64 {
	s.t.Helper()
	bounds, err := g.Backend().Bounds(s.t.Context(), s.partition(g, "orders", index))
	require.NoError(s.t, err)
	return bounds.Start
}

func (s *scene) trim(index int32, before int64) {
	s.t.Helper()
	_, err := s.source.Backend().DeleteRecords(s.t.Context(), s.partition(s.source, "orders", index), before)
	require.NoError(s.t, err)
}

func (s *scene) awaitStart(index int32, start int64) {
	s.t.Helper()
	s.Await("the replica to delete records", func() bool { return s.startOf(s.replica, index) == start })
}

// copyTwoRecords starts the replica, and gives each partition of orders two records that never expire.
func (s *scene) copyTwoRecords() {
	s.must(s.source, "topics alter orders --set retention.ms=-1")
	s.produce(s.source, "orders", "first")
	s.produce(s.source, "orders", "second")
	s.start(s.replica)
	s.awaitCopied(s.replica)
}

// loseFirstFile restarts the source without the first segment of orders/0.
func (s *scene) loseFirstFile() (bringBack func()) {
	p := s.partition(s.source, "orders", 0)
	s.source.Stop()
	hidden, bringBack := s.source.HideSegments(p, 1)
	require.Equal(s.t, 1, hidden)
	s.start(s.source)
	return bringBack
}

// requireOnlyCopyIsKept follows a source that has lost the first two records of orders/0 until that is accepted.
func (s *scene) requireOnlyCopyIsKept() {
	t := s.t
	s.awaitError(s.replica, "the source has lost its first records")
	s.produce(s.source, "orders", "third")
	s.trim(1, 2)
	s.awaitStart(1, 2)
	s.restart(s.source)
	s.restart(s.replica)
	s.awaitError(s.replica, "the target may have the only copy")
	time.Sleep(time.Minute)
	require.Equal(t, "first\nsecond\nthird\n", s.must(s.replica, "consume orders -p 0 -o :end"))
	for _, command := range []string{"cluster health -b " + s.source.Address(), "cluster health -b " + s.replica.Address(), "migrate status --check" + s.sides()} {
		out, err := s.run(t.Context(), command)
		require.Error(t, err, command)
		require.Contains(t, out, "has lost its first records", command)
	}

	plan, _ := s.run(t.Context(), "migrate plan"+s.sides())
	require.Regexp(t, "orders +resume", plan)

	warning := strings.Join(strings.Fields(s.must(s.source, "topics accept-loss orders -p 0")), " ")
	require.Contains(t, warning, "would be cleared of its reported loss")
	require.Contains(t, warning, "replicas delete their copies")
	require.Contains(t, warning, "consume TOPIC -p PARTITION -o :2 --json")
	require.Equal(t, 2, strings.Count(s.must(s.replica, "consume orders -p 0 -o :2 --json"), "\n"))
	require.Contains(t, s.must(s.source, "topics accept-loss orders -p 0 --execute"), "is cleared of its reported loss")
	s.awaitStart(0, 2)
	require.Empty(t, s.awaitCopied(s.replica).Problems)
}

func TestReplicaKeepsWhatTheEmbeddedStoreHasLost(t *testing.T) {
	for _, spec := range []sim.Spec{{Embedded: true}, {Iggy: iggytest.V010}} { // of the replica
		sim.Run(t, func(t *testing.T) {
			s := newScene(t, spec)
			s.copyTwoRecords()
			s.loseFirstFile()
			s.requireOnlyCopyIsKept()
		})
	}
}

func TestReplicaKeepsWhatIggyHasLost(t *testing.T) {
	for _, version := range []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010} {
		sim.Run(t, func(t *testing.T) {
			s := newScene(t, sim.Spec{Iggy: version})
			s.source.Stop()
			s.source, s.replica = s.replica, s.addEmbedded()
			s.source.Config.Replica.Source, s.replica.Config.Replica.Source = nil, []string{s.source.Address()}
			s.start(s.source)
			s.must(s.source, "topics create orders --partitions 3")
			s.copyTwoRecords()
			s.source.Stop()
			require.NoError(t, s.Iggy.Expire(s.source.Config.Iggy.Stream, "orders", 0, 2))
			s.start(s.source)
			s.requireOnlyCopyIsKept()
		})
	}
}

func TestReplicaNeedsNoHelpWhenTheFilesReturn(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.copyTwoRecords()
		bringBack := s.loseFirstFile()
		s.awaitError(s.replica, "the source has lost its first records")
		s.produce(s.source, "orders", "third")
		bringBack()
		s.start(s.source)
		require.Empty(t, s.awaitCopied(s.replica).Problems)
		s.requireEqual(s.source, s.replica, "orders")
	})
}

// Without groups, a replica would take such records for a purge, and say nothing.
func TestLostRecordsThatWereNeverCopiedStayReported(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.copyTwoRecords()
		s.replica.Stop()
		s.produce(s.source, "orders", "third")
		bringBack := s.loseFirstFile()
		s.start(s.replica)
		s.awaitError(s.replica, "the source has lost its first records")
		time.Sleep(10 * time.Second)
		require.Zero(t, s.startOf(s.replica, 0))
		bringBack()
		s.start(s.source)
		require.Contains(t, s.problems(), "the source deleted 1 offsets before they were copied")
	})
}

// replaceProblems has a function change the source's responses with its problems, while it is set.
func (s *scene) replaceProblems() *atomic.Pointer[func(*kmsg.DescribeClusterResponse)] {
	replace := new(atomic.Pointer[func(*kmsg.DescribeClusterResponse)])
	intercept(s.source, func(ctx context.Context, _ handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		resp, err := next(ctx)
		if asked, is := req.(*kmsg.DescribeClusterRequest); is && problem.Asked(asked) && replace.Load() != nil && err == nil {
			replaced := resp.(*kmsg.DescribeClusterResponse)
			replaced.UnknownTags = kmsg.Tags{}
			(*replace.Load())(replaced)
		}
		return resp, err
	})
	s.restart(s.source)
	return replace
}

func TestReplicaHoldsAStartOfWhichTheSourceCannotTell(t *testing.T) {
	unaudited := func(partitions ...problem.Partition) func(*kmsg.DescribeClusterResponse) {
		return func(resp *kmsg.DescribeClusterResponse) {
			_ = problem.AddTo(resp, []problem.Problem{{Cause: problem.Cause{Kind: problem.UnauditedStart}, Partitions: partitions}})
		}
	}
	for name, c := range map[string]struct {
		respond func(*kmsg.DescribeClusterResponse)
		reason  string
		other   int64 // the start of another partition
	}{
		"one partition": {unaudited(problem.Partition{Topic: "orders"}), "it has yet to check them", 1},
		"the gateway":   {unaudited(), "it has yet to check them", 0},
		"a denial": {
			func(resp *kmsg.DescribeClusterResponse) { resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code },
			"missing permission DESCRIBE on the cluster", 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			embedded(t, func(t *testing.T, s *scene) {
				replace := s.replaceProblems()
				s.copyTwoRecords()
				replace.Store(&c.respond)
				s.trim(0, 1)
				s.trim(1, 1)
				s.awaitError(s.replica, c.reason)
				require.Equal(t, []int64{0, c.other}, []int64{s.startOf(s.replica, 0), s.startOf(s.replica, 1)})
				replace.Store(nil)
				s.awaitStart(0, 1)
				require.Empty(t, s.awaitCopied(s.replica).Problems)
			})
		})
	}
}

func TestSourceWithoutAListOfProblemsIsFollowed(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.replaceProblems().Store(new(func(*kmsg.DescribeClusterResponse) {}))
		s.copyTwoRecords()
		s.loseFirstFile()
		s.awaitStart(0, 2)
	})
}

func TestStatusSaysToSaveWhatTheSourceLacksBeforeItOffersADeletion(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.must(s.source, "topics alter orders --set segment.ms=1000")
		for _, key := range []string{"kept", "precious"} {
			s.writeKeyed("orders", key, key)
			time.Sleep(2 * time.Second)
		}
		s.write(s.source, "orders", 0, strings.Fields(strings.Repeat("later ", 20))...)
		s.start(s.replica)
		s.awaitCopied(s.replica)
		p := s.partition(s.source, "orders", 0)
		s.source.Stop()
		_, bringBackFirst := s.source.HideSegments(p, 1)
		s.source.HideSegments(p, 1)
		bringBackFirst()
		s.start(s.source)
		s.restart(s.replica)
		s.awaitError(s.replica, "the source lacks the target's last record of 1 keys; the target may have the only copy, so save it")

		out := s.migrate("status --to-tls=false --from-tls=false")
		require.NotContains(t, out, "target lacks")
		save := "consume --bootstrap " + s.replica.Address() + " --tls=false -o :end --json -- orders"
		require.Regexp(t, "(?s)kafka-gateway "+save+" > ./orders.jsonl\n.*kafka-gateway topics delete", out)
		saved, err := s.run(t.Context(), save)
		require.NoError(t, err)
		require.Contains(t, saved, "precious")
	})
}
