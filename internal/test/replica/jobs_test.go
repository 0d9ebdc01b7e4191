//go:build synctests

package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// rejectJobs writes jobs to orders, and has the share group workers reject them.
func (s *scene) rejectJobs(values ...string) {
	s.write(s.source, "orders", 0, values...)
	worker := s.Client(kgo.SeedBrokers(s.source.Address()), kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
	defer worker.Close()
	for rejected := 0; rejected < len(values); {
		rejected += worker.PollFetches(s.t.Context()).NumRecords()
		worker.MarkAcks(kgo.AckReject)
		require.NoError(s.t, worker.FlushAcks(s.t.Context()))
	}
}

func (s *scene) awaitLetters(g *sim.Gateway, letters int) {
	s.Await("the dead letters", func() bool {
		out, err := s.run(s.t.Context(), "groups failed workers -b "+g.Address())
		return err == nil && strings.Count(out, "dead-letter") == letters
	})
}

func TestAReplicaFollowsFailedJobsUntilTheirGroupIsDeleted(t *testing.T) {
	eachReplica(t, func(t *testing.T, s *scene) {
		const letters = "dlq.auto.orders.letters"
		bookmarks := failedjobs.BookmarkGroup("workers", "orders")
		s.rejectJobs("a", "b", "c")
		s.awaitLetters(s.source, 3)
		for _, g := range s.replicas {
			s.start(g)
		}
		s.awaitLetters(s.replica, 3)
		require.Contains(t, s.must(s.replica, "groups delete workers --dry-run"), "dropping 3 failed jobs")
		require.NotContains(t, s.must(s.replica, "consume __consumer_offsets -o :end -f %k"), "__dlq")

		s.must(s.source, "groups retry workers --job orders:0:0 --execute")
		s.awaitLetters(s.replica, 2)
		s.awaitCopied(s.replica)
		time.Sleep(time.Minute)
		require.Regexp(t, `workers +share +share +Empty +1 +1m\d*s? +0 +2`, s.must(s.replica, "groups list"), "the retried job has an age")

		s.must(s.source, "groups drop workers --all --execute")
		s.awaitLetters(s.replica, 0)
		s.must(s.source, "groups delete workers")
		s.Await("the bookmark's deletion", func() bool { return s.committed(s.replica, letters, bookmarks) < 0 })
		s.awaitCopied(s.replica)
		require.Empty(t, s.problems())
		for _, g := range s.replicas {
			require.Contains(t, s.metrics(g), `share_delivery_limit_records_total{outcome="dropped"} 0`+"\n")
		}
	})
}

func TestACopyWithAnOldTimestampIsDatedByItsArrival(t *testing.T) {
	eachReplica(t, func(t *testing.T, s *scene) {
		for _, g := range s.replicas {
			s.start(g)
		}
		s.awaitCopied(s.replica)
		s.must(s.replica, "groups reset local --topic orders --to-latest --execute")
		time.Sleep(10 * time.Minute)
		producer := s.Client(kgo.SeedBrokers(s.source.Address()))
		defer producer.Close()
		late := &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-72 * time.Hour)}
		require.NoError(t, producer.ProduceSync(t.Context(), late).FirstErr())
		time.Sleep(90 * time.Second)
		require.Regexp(t, `local +classic +\S+ +Empty +1 +1m\d+s`, s.must(s.replica, "groups list"))
	})
}
