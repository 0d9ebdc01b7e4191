package pages_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// checkJobRecipes follows the job queue's page with a worker that rejects a job, and later accepts it.
func checkJobRecipes(t *testing.T, binary string) {
	s, page := newSession(t, binary), taskPage(t, "job-queue")
	lag := func() int64 {
		described, err := s.admin.DescribeShareGroupOffsets(t.Context(), "workers")
		require.NoError(t, err)
		return described["workers"].Offsets["jobs"][0].Lag
	}
	// work acknowledges the next job, and returns its value.
	work := func(status kgo.AckStatus) string {
		worker := s.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		defer worker.Close()
		jobs := worker.PollFetches(t.Context()).Records()
		require.Len(t, jobs, 1)
		jobs[0].Ack(status)
		require.NoError(t, worker.FlushAcks(t.Context()))
		s.await("an empty queue", func() bool { return lag() == 0 })
		return string(jobs[0].Value)
	}
	require.Contains(t, s.must(page.Block(t, "topics create jobs")), page.Block(t, "jobs  created"))
	s.must(page.Block(t, "produce jobs"))
	s.must(page.Block(t, "--to-earliest"))
	require.EqualValues(t, 1, lag(), "a group that has never fetched has a lag")
	require.Equal(t, "10", work(kgo.AckAccept))

	s.must("echo bad | kafka-gateway produce jobs")
	work(kgo.AckReject)
	failed := page.Block(t, "groups failed")
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	shown := strings.ReplaceAll(regexp.QuoteMeta(words(page.Block(t, "NEXT-TRY"))), `\.\.\.`, `\S+`)
	require.Regexp(t, "^"+shown+"$", words(s.must(failed)))
	require.Contains(t, page, "`dlq.auto.jobs.letters`")
	require.Len(t, s.records("dlq.auto.jobs.letters"), 1)

	retry := page.Block(t, "groups retry")
	s.must(page.Block(t, "topics create dlq.jobs"))
	s.must(retry)
	require.Equal(t, "bad", work(kgo.AckReject))
	require.Equal(t, "bad\n", s.must("kafka-gateway consume dlq.jobs -o :end"))
	s.must(retry)
	require.Equal(t, "bad", work(kgo.AckAccept))
	require.NotContains(t, s.must(failed), "jobs")

	rewind := page.Block(t, "--by-duration")
	require.Contains(t, s.must("exec 2>&1\n"+replace(t, rewind, " --execute", "")), "would run again: 2")
	s.must(rewind)
	require.EqualValues(t, 2, lag())

	s.must(replace(t, rewind, "--by-duration 2h", "--to-latest"))
	s.must("echo expired | kafka-gateway produce jobs")
	work(kgo.AckReject)
	s.must("kafka-gateway topics trim jobs --before -1")
	reference := pagetest.Read(t, repository.Path("docs/reference/groups.md"))
	s.must(reference.Block(t, "kafka-gateway produce jobs -f json"))
	require.Equal(t, "expired", work(kgo.AckReject))
	require.NotContains(t, s.must(failed), "expired")

	s.must("kafka-gateway topics trim jobs --before -1")
	require.Contains(t, s.must(failed), "expired")
	s.must(reference.Block(t, "xargs"))
	require.NotContains(t, s.must(failed), "jobs")
}
