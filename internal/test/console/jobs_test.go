package console

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

const (
	workersPage = "group?name=workers"
	retryAll    = "retry-jobs?name=workers"
	dropAll     = "drop-jobs?name=workers"
)

// work has a member of the share group "workers" acknowledge a number of deliveries, and returns their values.
func (g running) work(t *testing.T, topic string, deliveries int, status kgo.AckStatus) (values []string) {
	worker := g.connect(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic))
	defer worker.Close()
	for len(values) < deliveries {
		fetches := worker.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		worker.MarkAcks(status)
		require.NoError(t, worker.FlushAcks(t.Context()))
	}
	return values
}

func (g running) failedJobs(t *testing.T) (sum failedjobs.Counts) {
	counts, err := failedjobs.Client{Requestor: g.client}.Counts(t.Context(), "workers")
	require.NoError(t, err)
	for _, p := range counts {
		sum = sum.Plus(p.Counts)
	}
	return sum
}

// reject sends the jobs with some numbers, and waits until they have dead letters.
func (g running) reject(t *testing.T, topic string, first, last int) {
	require.NoError(t, g.client.ProduceSync(t.Context(), numberedRecords(topic, first, last)...).FirstErr())
	g.work(t, topic, last-first+1, kgo.AckReject)
	require.Eventually(t, func() bool { return g.failedJobs(t).Kept == 0 }, time.Minute, 10*time.Millisecond)
}

// openAndSubmit submits a form as it was opened, with some typed fields.
func (g running) openAndSubmit(t *testing.T, path, typed, want string) {
	t.Helper()
	g.submit(t, path, hiddenFields(t, g.page(t, path))+typed, http.StatusOK, want)
}

func TestFailedJobsAreListedRetriedAndDropped(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "jobs", 1)
	g.reject(t, "jobs", 0, 59)
	overview := words(g.page(t, ""))
	require.Contains(t, overview, "The share group workers has 60 open dead letters in the topic jobs")
	require.NotContains(t, overview, "No problems")

	page := g.page(t, workersPage)
	require.Regexp(t, `Dead letter Actions jobs 0 0 dead-letter rejected 1 .* 1–50 of 60 failed jobs`, words(page))
	require.Contains(t, g.page(t, linkTo(t, page, "7")), "value-7")
	require.Len(t, matches(`href="/console/(message\?name=dlq.auto.jobs.letters)`, page), 50)
	require.Equal(t, []string{"50", "51", "52", "53", "54", "55", "56", "57", "58", "59"},
		matches(`>Drop<span class="hidden"> jobs:0:(\d+)`, g.page(t, linkTo(t, page, "Next"))))

	g.openAndSubmit(t, linkTo(t, page, `Retry<span class="hidden"> jobs:0:7`), "", "1 job was retried")
	require.Equal(t, []string{"value-7"}, g.work(t, "jobs", 1, kgo.AckAccept))
	g.openAndSubmit(t, linkTo(t, page, `Drop<span class="hidden"> jobs:0:8`), "", "1 job was dropped")
	g.submit(t, dropAll+"&job=jobs:0:8", "", http.StatusBadRequest, "no such failed job")
	_, metrics := request(t, g.url+"/metrics", "")
	require.NotContains(t, g.page(t, "groups")+g.page(t, "topic?name=dlq.auto.jobs.letters")+metrics, "__dlq.jobs")

	_, err := g.admin.DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 1}}})
	require.NoError(t, err)
	require.NotContains(t, g.page(t, workersPage), `Retry<span class="hidden"> jobs:0:0<`)
	g.submit(t, retryAll+"&job=jobs:0:0", "", http.StatusBadRequest, "has expired")
	g.openAndSubmit(t, linkTo(t, page, "Retry all"), "", "57 jobs were retried. 1 expired job cannot be retried, and stays listed.")
	g.work(t, "jobs", 57, kgo.AckAccept)
	g.submit(t, retryAll, "", http.StatusBadRequest, "no job was retried, because all have expired")
	g.openAndSubmit(t, dropAll, "confirm=workers", "1 job was dropped")
	require.Contains(t, g.page(t, ""), "No problems")
	require.NotContains(t, g.page(t, workersPage), "Failed jobs")

	g.reject(t, "jobs", 60, 61)
	g.submit(t, dropAll, "confirm=", http.StatusBadRequest, "the name does not match")
	g.openAndSubmit(t, dropAll, "confirm=workers", "2 jobs were dropped")
	require.Zero(t, g.failedJobs(t))
}

func TestAFormIsForTheFailedJobsThatItShowed(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "jobs", 1)
	g.reject(t, "jobs", 0, 0)
	// refused opens forms, and submits them after a change.
	refused := func(change func(), paths ...string) {
		forms := map[string]string{}
		for _, path := range paths {
			forms[path] = hiddenFields(t, g.page(t, path)) + "confirm=workers"
		}
		change()
		before := g.failedJobs(t)
		for path, form := range forms {
			g.submit(t, path, form, http.StatusConflict, "the failed jobs have changed")
		}
		require.Equal(t, before, g.failedJobs(t))
	}
	refused(func() { g.reject(t, "jobs", 1, 1) }, retryAll, dropAll)
	refused(func() {
		g.openAndSubmit(t, dropAll+"&job=jobs:0:1", "", "was dropped")
		g.reject(t, "jobs", 2, 2)
	}, retryAll, dropAll)
	refused(func() {
		_, err := g.admin.DeleteTopic(t.Context(), "jobs")
		require.NoError(t, err)
		g.client = g.connect(t) // the old one remembers the topic's ID
		g.admin = kadm.NewClient(g.client)
		g.create(t, "jobs", 1)
		g.reject(t, "jobs", 0, 1)
	}, retryAll+"&job=jobs:0:0", dropAll+"&job=jobs:0:0", dropAll)
}

func TestARetryWithoutWorkersSaysWhatIsLeft(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "jobs", 1)
	g.reject(t, "jobs", 1, failedjobs.PageSize+5)
	g.openAndSubmit(t, retryAll, "", "1,000 jobs were retried. 5 jobs are left.")
	g.submit(t, retryAll, "", http.StatusBadRequest, "no job was handled yet")
}

func TestFailedJobsFollowTheACLs(t *testing.T) {
	t.Parallel()
	g := runWithLogin(t, acting())
	for _, topic := range []string{"jobs", "payroll", "secret"} {
		g.create(t, topic, 1)
		g.reject(t, topic, 0, 0)
	}
	require.NotContains(t, g.as(t, "alice", "/console/", http.StatusOK), "workers")
	g.allow(t, "alice", kadm.NewACLs().Groups("workers").Topics("jobs", "payroll"), kadm.OpDescribe)
	page := g.as(t, "alice", "/console/"+workersPage, http.StatusOK)
	require.Contains(t, words(page), "payroll 0 0 dead-letter")
	require.NotRegexp(t, "secret|/console/message|-jobs", page)
	require.NotContains(t, g.as(t, "alice", "/console/", http.StatusOK), "secret")
	g.as(t, "alice", "/console/"+dropAll+"&job=secret:0:0", http.StatusForbidden)

	g.allow(t, "alice", kadm.NewACLs().Topics("jobs"), kadm.OpRead)
	g.submit(t, dropAll, "confirm=workers", http.StatusForbidden, "", by("alice"))
	g.allow(t, "alice", kadm.NewACLs().Groups("workers"), kadm.OpRead)
	require.Equal(t, 1, strings.Count(g.as(t, "alice", "/console/"+workersPage, http.StatusOK), ">Drop<"))
	g.submit(t, dropAll, "confirm=workers", http.StatusOK, "1 job was dropped", by("alice"))
	require.EqualValues(t, 2, g.failedJobs(t).OpenLetters)
}

func TestKeptJobsThatStopAPartitionAreReported(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "jobs", 1, numberedRecords("jobs", 1, 3)...)
	g.work(t, "jobs", 3, kgo.AckAccept)
	_, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.missing")}},
	}}}).RequestWith(t.Context(), g.client)
	require.NoError(t, err)
	require.NoError(t, g.client.ProduceSync(t.Context(), numberedRecords("jobs", 1, 10_000)...).FirstErr())
	g.work(t, "jobs", 10_000, kgo.AckReject)

	overview := words(g.page(t, ""))
	require.Contains(t, overview, "delivers no new ones from partition 0 in the topic jobs")
	require.NotContains(t, overview, "No problems")
	require.Regexp(t, "Kept jobs have stopped a partition.* jobs 0 3 awaiting-letter rejected", words(g.page(t, workersPage)))
	require.Contains(t, words(g.page(t, "reset-offsets?name=workers&to=offset&value=1")), "2 finished jobs will run again, and 0 kept jobs will be skipped")
	require.Contains(t, words(g.page(t, "reset-offsets?name=workers&to=offset&value=7")), "0 finished jobs will run again, and 4 kept jobs will be skipped")
	g.openAndSubmit(t, dropAll, "confirm=workers", "10,000 jobs were dropped")
	require.Contains(t, g.page(t, ""), "No problems")
}

func TestEveryGatewaysOverviewReportsOpenLetters(t *testing.T) {
	t.Parallel()
	node := nodesOf(t, iggytest.StandIn(t).Address())
	controller, member := run(t, node(1)), run(t, node(2))
	controller.create(t, "jobs", 1)
	controller.reject(t, "jobs", 0, 0)
	require.Eventually(t, func() bool { // a busy controller can miss the page's deadline
		return strings.Contains(words(member.page(t, "")), "workers has 1 open dead letter")
	}, time.Minute, 100*time.Millisecond)
}

// oneOpenLetter is the state of a share group that has an open dead letter in the topic jobs.
type oneOpenLetter struct{ coordinator.SharePartitions }

func (oneOpenLetter) Groups(context.Context) ([]string, error) { return []string{"workers"}, nil }

func (oneOpenLetter) Offsets(context.Context, string) ([]coordinator.ShareOffset, error) {
	return []coordinator.ShareOffset{{Topic: "jobs", OpenLetters: 1}}, nil
}

// mirrors is a store whose topics are all mirrors.
type mirrors struct{ console.Store }

func (mirrors) Topic(_ context.Context, name string) (topic backend.Topic, _ error) {
	topic.Name, topic.Config.MirrorSource = name, "primary"
	return topic, nil
}

func TestAReplicasOverviewLeavesFailedJobsToItsPrimary(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	s.Shares = oneOpenLetter{}
	require.Contains(t, get(t, s, "/console/").Body.String(), "Failed jobs need attention")
	s.Store = mirrors{s.Store}
	require.NotContains(t, get(t, s, "/console/").Body.String(), "Failed jobs need attention")
}
