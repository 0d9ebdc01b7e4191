package features

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

func TestRejectedJobsCanBeRetriedAfterARestart(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		require.True(t, t.Run("before", func(t *testing.T) {
			q := startQueue(t, storage)
			q.createTopic()
			q.produce(keyed("a", "b", "c", "d")...)
			c := q.join("g")
			records := c.acquire(4)
			c.ack(kgo.AckAccept, records[1])
			c.ack(kgo.AckReject, records[0], records[2], records[3])
			q.await("the dead letters", func() bool {
				counts, err := failedjobs.Client{Requestor: q.client}.Counts(t.Context(), "g")
				require.NoError(t, err)
				return counts[0].Counts == failedjobs.Counts{OpenLetters: 3}
			})
		}))
		t.Run("after", func(t *testing.T) {
			q := startQueue(t, storage)
			jobs, worker := failedjobs.Client{Requestor: q.client}, q.consumer("g")
			apply := func(action failedjobs.Action, s failedjobs.Selection) (failedjobs.Tally, error) {
				return jobs.Apply(t.Context(), "g", action, s, func(failedjobs.Progress) bool { return true })
			}
			done, err := apply(failedjobs.Drop, failedjobs.One(failedjobs.ID{Topic: "jobs", Offset: 2}))
			require.NoError(t, err)
			require.Equal(t, failedjobs.Tally{Letters: 1}, done)
			_, err = apply("delete", failedjobs.All("jobs"))
			require.ErrorIs(t, err, kerr.InvalidRequest)
			done, err = apply(failedjobs.Retry, failedjobs.All("jobs"))
			require.NoError(t, err)
			require.Equal(t, failedjobs.Tally{Letters: 2}, done)
			require.ElementsMatch(t, []int64{0, 3}, worker.drain())

			groups, err := q.admin.ListGroups(t.Context())
			require.NoError(t, err)
			require.Equal(t, []string{"g"}, groups.Groups())
			_, err = q.admin.DeleteTopic(t.Context(), "jobs")
			require.NoError(t, err)
			topics, err := q.admin.ListTopics(t.Context())
			require.NoError(t, err)
			require.Empty(t, topics.Names(), "the default dead-letter topic goes with its source")
		})
	})
}
