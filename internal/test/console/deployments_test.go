package console

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// eachDeployment runs a test on the embedded store, on Iggy, and on the controller of two gateways. Each of those
// leads one partition of the topic events.
func eachDeployment(t *testing.T, test func(*testing.T, running)) {
	for name, start := range map[string]func(*testing.T) running{
		"embedded": func(t *testing.T) running { return run(t, acting()) },
		"Iggy": func(t *testing.T) running {
			return run(t, gatewaytest.Iggy(iggytest.StandIn(t).Address(), "jobs"), acting())
		},
		"several gateways": func(t *testing.T) running {
			node := nodesOf(t, iggytest.StandIn(t).Address())
			controller := run(t, node(1), acting())
			run(t, node(2), acting())
			controller.createOnTwo(t, "events")
			return controller
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t))
		})
	}
}

// eventuallyShows waits for a page, because a busy gateway can miss its deadlines.
func (g running) eventuallyShows(t *testing.T, path, pattern string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, page := request(t, g.url+"/console/"+path, "")
		assert.Regexp(c, pattern, words(page))
	}, time.Minute, 50*time.Millisecond)
}

// deleteGroup waits until the last member has left.
func (g running) deleteGroup(t *testing.T, group string) {
	require.Eventually(t, func() bool {
		_, err := g.admin.DeleteGroup(t.Context(), group)
		return err == nil
	}, time.Minute, 20*time.Millisecond)
}

func TestAnOldFormIsRefusedForANewGroupAtTheSameOffsets(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, g running) {
		g.create(t, "jobs", 1, numberedRecords("jobs", 1, 3)...)
		g.refusesOldForms(t, "workers", func() { g.work(t, "jobs", 3, kgo.AckAccept) })
		g.refusesOldForms(t, "billing", func() { g.commit(t, "billing", "jobs", 3) })
	})
}

// refusesOldForms opens the forms of a group that read creates, replaces that group, and submits them.
func (g running) refusesOldForms(t *testing.T, group string, read func()) {
	read()
	forms := map[string]string{"delete-group?name=" + group: "", "reset-offsets?to=earliest&name=" + group: ""}
	for path := range forms {
		forms[path] = hiddenFields(t, g.page(t, path)) + "confirm=" + group
	}
	g.deleteGroup(t, group)
	time.Sleep(2 * time.Millisecond) // commits are dated in milliseconds
	read()
	for path, form := range forms {
		g.submit(t, path, form, http.StatusConflict, "have changed since this form was opened")
	}
}

func TestDeletionsTellOfFailedJobs(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, g running) {
		g.create(t, "jobs", 1)
		g.reject(t, "jobs", 0, 2)
		g.submit(t, "delete-group?name=workers", "confirm=workers", http.StatusConflict, "has 3 failed jobs; run groups retry or groups drop first")
		for _, group := range []string{"workers", "__dlq.jobs:workers"} {
			_, err := g.admin.DeleteGroup(t.Context(), group)
			require.ErrorIs(t, err, kerr.NonEmptyGroup)
		}
		_, err := g.admin.DeleteOffsets(t.Context(), "__dlq.jobs:workers", kadm.TopicsSet{"dlq.auto.jobs.letters": {0: {}}})
		require.ErrorIs(t, err, kerr.NonEmptyGroup)
		require.Contains(t, g.page(t, "reset-offsets?name=workers&to=earliest"), "Dead letters stay open")

		letter := g.page(t, "message?name=dlq.auto.jobs.letters&partition=0&offset=0")
		require.Contains(t, words(letter), "leaves this dead letter open")
		g.openAndSubmit(t, linkTo(t, letter, "Retry it in the group"), "", "1 job was retried")
		g.work(t, "jobs", 1, kgo.AckAccept)

		for _, topic := range []string{"jobs", "dlq.auto.jobs.letters"} {
			g.eventuallyShows(t, "delete-topic?name="+topic, "It also drops 2 failed jobs")
		}
		g.openAndSubmit(t, "delete-topic?name=jobs", "confirm=jobs", "The topic was deleted")
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			_, metrics := request(t, g.url+"/metrics", "")
			assert.Contains(c, metrics, `share_delivery_limit_records_total{outcome="dropped"} 2`+"\n")
		}, time.Minute, 50*time.Millisecond)
	})
}

func TestTrimmingNewDeadLettersCountsThem(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "jobs", 1, numberedRecords("jobs", 0, 2)...)
	g.work(t, "jobs", 3, kgo.AckReject)
	// Any query about failed jobs would make the gateway read the letters.
	var ends kadm.ListedOffsets
	require.Eventually(t, func() bool {
		ends, _ = g.admin.ListEndOffsets(t.Context(), "dlq.auto.jobs.letters")
		return ends["dlq.auto.jobs.letters"][0].Offset == 3
	}, time.Minute, 10*time.Millisecond)
	_, err := g.admin.DeleteRecords(t.Context(), ends.Offsets())
	require.NoError(t, err)
	_, metrics := request(t, g.url+"/metrics", "")
	require.Contains(t, metrics, `share_delivery_limit_records_total{outcome="dropped"} 3`+"\n")
}

func TestAReplicaShowsClientsAndRefusesOldForms(t *testing.T) {
	t.Parallel()
	primary := run(t)
	primary.create(t, "orders", 1, numberedRecords("orders", 1, 3)...)
	g := run(t, acting(), gatewaytest.Config(func(c *app.Config) { c.Replica.Source = []string{primary.addr} }))
	g.eventuallyShows(t, "topic?name=orders", `3 records .* Gateway:replica`)
	reader := g.connect(t, kgo.ClientID("reporting"), kgo.ConsumeTopics("orders"))
	require.NoError(t, reader.PollFetches(t.Context()).Err())
	g.eventuallyShows(t, "topic?name=orders", "reporting")

	g.refusesOldForms(t, "local", func() { g.commit(t, "local", "orders", 3) })
}

func TestOldTimestampsAreDatedByTheirArrival(t *testing.T) {
	t.Parallel()
	eachDeployment(t, func(t *testing.T, g running) {
		const partitions = 2
		if _, err := g.admin.CreateTopic(t.Context(), partitions, 1, nil, "events"); err != nil {
			require.ErrorIs(t, err, kerr.TopicAlreadyExists)
		}
		var offsets kadm.Offsets
		for p := range int32(partitions) {
			offsets.AddOffset("events", p, 0, -1)
			late := &kgo.Record{Topic: "events", Partition: p, Timestamp: time.Now().Add(-72 * time.Hour)}
			require.NoError(t, g.connect(t, kgo.ClientID("backfill")).ProduceSync(t.Context(), late).FirstErr())
		}
		require.NoError(t, g.admin.CommitAllOffsets(t.Context(), "billing", offsets))
		g.eventuallyShows(t, "groups", `billing .* 2 (\d+m ?)?\d+ ?s`)
		g.eventuallyShows(t, "topic?name=events", "backfill")
	})
}

func TestChangedFieldsOfAResetGetANewPreview(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	const path = "reset-offsets?name=billing&topic=orders&partition=&to=offset&value=4"
	form, before := hiddenFields(t, g.page(t, path))+"topic=orders&partition=&to=offset&", g.state(t)
	g.submit(t, path, form+"value=1", http.StatusOK, "Nothing was reset, because you changed the fields")
	_, page := g.post(t, path, form+"value=4&preview=")
	require.Contains(t, page, "Nothing has changed yet")
	require.NotContains(t, page, "Nothing was reset")
	require.Equal(t, before, g.state(t))
	g.submit(t, path, form+"value=4", http.StatusOK, "were reset")
}
