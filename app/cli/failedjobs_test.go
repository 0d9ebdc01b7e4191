package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/plugin"
)

// jobQueue is a gateway with the topic "jobs", which the share group "workers" reads.
type jobQueue struct {
	t      *testing.T
	addr   string
	client *kgo.Client
}

func newJobQueue(t *testing.T, opts ...gatewaytest.Option) jobQueue {
	q := jobQueue{t: t, addr: gatewaytest.Start(t, opts...)}
	var err error
	q.client, err = kgo.NewClient(kgo.SeedBrokers(q.addr))
	require.NoError(t, err)
	t.Cleanup(q.client.Close)
	q.words("topics create jobs --partitions 1")
	return q
}

// run returns a command's standard output, and its notes followed by its error.
func (q jobQueue) run(line string) (out, notes string) {
	var stdout, stderr bytes.Buffer
	if err := cli.Run(q.t.Context(), append(strings.Fields(line), "--bootstrap", q.addr), nil, &stdout, &stderr); err != nil {
		fmt.Fprint(&stderr, "error: ", err)
	}
	return stdout.String(), stderr.String()
}

// words returns all that a command prints, with single spaces.
func (q jobQueue) words(line string) string {
	out, notes := q.run(line)
	return strings.Join(strings.Fields(out+" "+notes), " ")
}

func (q jobQueue) send(jobs int) {
	records := make([]*kgo.Record, jobs)
	for i := range records {
		records[i] = &kgo.Record{Topic: "jobs"}
	}
	require.NoError(q.t, q.client.ProduceSync(q.t.Context(), records...).FirstErr())
}

// work acknowledges a number of deliveries, and returns their offsets.
func (q jobQueue) work(deliveries int, status kgo.AckStatus) (offsets []int64) {
	worker, err := kgo.NewClient(kgo.SeedBrokers(q.addr), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	require.NoError(q.t, err)
	defer worker.Close()
	for len(offsets) < deliveries {
		fetches := worker.PollFetches(q.t.Context())
		require.NoError(q.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
		worker.MarkAcks(status)
		require.NoError(q.t, worker.FlushAcks(q.t.Context()))
	}
	return offsets
}

// reject sends jobs, and waits until they have dead letters.
func (q jobQueue) reject(jobs int) {
	q.send(jobs)
	q.work(jobs, kgo.AckReject)
	require.Eventually(q.t, func() bool { return !strings.Contains(q.words("groups failed workers"), "awaiting-letter") }, time.Minute, 10*time.Millisecond)
}

func (q jobQueue) failed() (jobs []failedjobs.Job) {
	out, notes := q.run("groups failed workers --json")
	require.NotContains(q.t, notes, "error")
	require.NoError(q.t, json.Unmarshal([]byte(out), &jobs))
	var whole bytes.Buffer
	require.NoError(q.t, cli.WriteJSON(&whole, jobs))
	require.Equal(q.t, whole.String(), out)
	return jobs
}

func TestFailedJobsAreListedRetriedAndDropped(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t)
	q.reject(4)
	require.Regexp(t, `^TOPIC PARTITION OFFSET STATE CAUSE DELIVERIES NEXT-TRY LETTER-TIME( jobs 0 [0-3] dead-letter rejected 1 - \S+Z){4}$`, q.words("groups failed workers"))
	require.NotContains(t, q.words("groups list")+q.words("groups describe --all"), "__dlq")

	require.Equal(t, "JOBS COUNT STATE kept 0 would be retried dead letters 4 would be retried kafka-gateway: note: nothing was changed; add --execute",
		q.words("groups retry workers --all"))
	require.Contains(t, q.words("groups drop workers --job jobs:0:1 --job jobs:0:1"), "dead letters 1 would be dropped")
	require.Len(t, q.failed(), 4)

	require.Equal(t, `{ "group": "workers", "action": "retry", "kept": 0, "letters": 1, "expired": 0, "done": true }`,
		q.words("groups retry workers --job jobs:0:2 --execute --json"))
	require.Equal(t, []int64{2}, q.work(1, kgo.AckAccept))
	require.Contains(t, q.words("groups drop workers --job jobs:0:2 --job jobs:0:1 --execute"), "dead letters 1 dropped error: jobs:0:2: the group has no such failed job")

	_, err := kadm.NewClient(q.client).DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 1}}})
	require.NoError(t, err)
	require.Contains(t, q.words("groups failed workers"), "jobs 0 0 expired")
	require.Contains(t, q.words("groups retry workers --job jobs:0:0 --execute"), "error: jobs:0:0: the job has expired")
	require.Contains(t, q.words("groups retry workers --all --execute"), "dead letters 1 retried expired 1 left open error: 1 expired job cannot be retried, and stays listed")
	require.Equal(t, []int64{3}, q.work(1, kgo.AckAccept))
	require.Len(t, q.failed(), 1)
	require.Contains(t, q.words("groups drop workers --all --execute"), "dead letters 1 dropped")
	require.Contains(t, q.words("groups drop workers --all --execute"), "note: the group has no failed jobs")
}

func TestDeletionsAndTheirPreviewsTellOfFailedJobs(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t)
	q.reject(2)
	for _, line := range []string{
		"groups delete workers --dry-run", "groups delete workers", "groups forget workers --topic jobs --dry-run", "groups forget workers --topic jobs",
		"groups delete __dlq.jobs:workers --dry-run", "groups delete __dlq.jobs:workers", "groups forget __dlq.jobs:workers --topic dlq.auto.jobs.letters",
	} {
		require.Regexp(t, "error: .*failed jobs; run groups retry or groups drop first", q.words(line), line)
	}
	require.Len(t, q.failed(), 2)
	require.NotContains(t, q.words("consume __consumer_offsets -o :end -f %k"), "__dlq")
	for _, topic := range []string{"jobs", "dlq.auto.jobs.letters"} {
		require.Contains(t, q.words("topics delete --dry-run "+topic), "would be deleted, with 1 partition, dropping 2 failed jobs")
	}
	q.words("groups drop workers --all --execute")
	require.Equal(t, "workers deleted", q.words("groups delete workers"))
}

func TestALargeRetryNeedsWorkers(t *testing.T) {
	t.Parallel()
	const jobs = 2*failedjobs.PageSize + 1
	q := newJobQueue(t)
	q.reject(jobs)
	require.Len(t, q.failed(), jobs)
	table, _ := q.run("groups failed workers")
	require.Equal(t, 1+jobs, strings.Count(table, "\n"))

	require.Regexp(t, "dead letters 1000 retried .*error: some jobs are left.* no workers", q.words("groups retry workers --all --execute --timeout 10s"))
	rest := make(chan string, 1)
	go func() { rest <- q.words("groups retry workers --all --execute") }()
	require.Len(t, q.work(jobs, kgo.AckAccept), jobs)
	require.Contains(t, <-rest, "dead letters 1001 retried")
	require.Empty(t, q.failed())
}

func TestAResetsPreviewCountsJobs(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t)
	q.send(3)
	q.work(3, kgo.AckAccept)
	q.words("groups alter workers --set errors.deadletterqueue.topic.name=dlq.missing") // so the next job stays kept
	q.send(1)
	q.work(1, kgo.AckReject)
	require.Contains(t, q.words("groups failed workers"), "jobs 0 3 awaiting-letter rejected")
	require.Contains(t, q.words("groups reset workers --to-offset 1"), "would run again: 2; kept jobs that would be skipped, without a dead letter: 0")
	require.Contains(t, q.words("groups reset workers --to-latest"), "would run again: 0; kept jobs that would be skipped, without a dead letter: 1")
	require.Contains(t, q.words("groups drop workers --all --execute"), "kept 1 dropped")
}

func TestCommandsForFailedJobsRefuseBadInput(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t)
	q.words("groups reset billing --topic jobs --to-earliest --execute")
	for line, want := range map[string]string{
		"groups failed nobody":                      "there is no share group nobody",
		"groups retry billing --all":                "there is no share group billing",
		"groups retry workers":                      "needs either --job",
		"groups drop workers --all=false --execute": "needs either --job",
		"groups drop workers --all --job jobs:0:1":  "needs either --job",
		"groups drop workers --job jobs:1":          "write TOPIC:PARTITION:OFFSET",
	} {
		out, notes := q.run(line)
		require.Empty(t, out, line)
		require.Contains(t, notes, want, line)
	}
}

// Kafka and older gateways ignore the tagged fields.
func TestAnOlderServerHasNoCommandsForFailedJobs(t *testing.T) {
	t.Parallel()
	type response = *kmsg.DescribeShareGroupOffsetsResponse
	ignoreTags := func(ctx context.Context, _ handler.Call, req *kmsg.DescribeShareGroupOffsetsRequest, next plugin.Next[response]) (response, error) {
		g := &req.Groups[0]
		g.UnknownTags = kmsg.Tags{}
		for i := range g.Topics {
			g.Topics[i].UnknownTags = kmsg.Tags{}
		}
		return next(ctx)
	}
	q := newJobQueue(t, plugin.New("older", plugin.Around(ignoreTags)))
	q.words("groups reset workers --share --topic jobs --to-earliest --execute")
	for _, line := range []string{"groups failed workers --json", "groups retry workers --all --execute", "groups drop workers --job jobs:0:0"} {
		require.Equal(t, "error: this cluster cannot list, retry or drop failed jobs; it is Kafka, or a gateway that needs an upgrade", q.words(line))
	}
	require.Equal(t, "TOPIC PARTITION COMMITTED NEW STATE jobs 0 0 0 would be reset", q.words("groups reset workers --to-latest"))
}

func TestOpenLettersStandBesideTheAge(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t)
	q.reject(2)
	q.words("groups reset audit --topic jobs --to-latest --execute")
	require.Regexp(t, `^GROUP TYPE PROTOCOL STATE LAG AGE KEPT DEAD-LETTERS audit .* 0 0s - - workers share share \w+ 0 0s 0 2$`, q.words("groups list"))
	require.Regexp(t, `"age_ms": 0 }, .* "age_ms": 0, "kept": 0, "open_letters": 2 }`, q.words("groups list --json"))
	require.Contains(t, q.words("groups describe workers"), " lag 0 age 0s dead letters 2 ")
	require.Contains(t, q.words("groups describe workers --json"), `"open_letters": 2`)
}
