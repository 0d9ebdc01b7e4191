package pages_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// checkJobRecipes follows the job queue's recipes that move a group or its dead letters.
func checkJobRecipes(t *testing.T, binary string) {
	s, page := newSession(t, binary), taskPage(t, "job-queue")
	lag := func() int64 {
		described, err := s.admin.DescribeShareGroupOffsets(t.Context(), "workers")
		require.NoError(t, err)
		return described["workers"].Offsets["jobs"][0].Lag
	}
	s.must(page.Block(t, "topics create jobs"))
	s.must(page.Block(t, "topics create dlq.jobs"))
	s.must(page.Block(t, "--to-earliest"))

	// The registry would decode the second job. The last one stands for a job that was too large to copy.
	s.must(`echo '"string"' > job.avsc; kafka-gateway schemas create jobs-value job.avsc`)
	jobs := []*kgo.Record{
		{Topic: "jobs", Key: []byte("key"), Value: []byte("text")},
		{Topic: "jobs", Value: avro(1, "encoded")},
		{Topic: "jobs", Value: []byte{0xff}},
		{Topic: "jobs"},
	}
	require.NoError(t, s.client().ProduceSync(t.Context(), jobs...).FirstErr())
	require.EqualValues(t, len(jobs), lag(), "a group that has never fetched has a lag")

	worker := s.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	for rejected := 0; rejected < len(jobs); {
		fetches := worker.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		worker.MarkAcks(kgo.AckReject)
		rejected += fetches.NumRecords()
	}
	require.NoError(t, worker.FlushAcks(t.Context()))
	worker.Close()
	s.await("the dead letters", func() bool { return lag() == 0 })

	resend := page.Block(t, "letters.jsonl")
	require.NotContains(t, s.must("exec 2>&1\n"+resend), "warning")
	s.must(replace(t, resend, "-o :end", fmt.Sprintf("-o %d:end", len(jobs))))
	lastOffset := s.must("jq -j --slurp 'last.offset' letters.jsonl")
	require.Equal(t, strconv.Itoa(len(jobs)-1), lastOffset, "a run without new dead letters keeps the position")
	var contents []record
	for _, r := range s.records("jobs") {
		contents = append(contents, record{Key: r.Key, Value: r.Value, ValueBase64: r.ValueBase64})
	}
	require.Equal(t, contents[:len(jobs)-1], contents[len(jobs):], "each job with a value is sent again, once")

	s.must(page.Block(t, "--by-duration"))
	require.EqualValues(t, len(contents), lag())
}
