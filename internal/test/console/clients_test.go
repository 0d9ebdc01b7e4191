package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// floodAs writes a record to the topic orders with a client ID, and completes the meter's interval.
func (g running) floodAs(t *testing.T, meter *traffic.Meter, clientID string) {
	client, err := kgo.NewClient(append(g.client.Opts(), kgo.ClientID(clientID))...)
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	meter.Sample(t.Context())
}

func TestATopicShowsItsClientsAsText(t *testing.T) {
	t.Parallel()
	var meter *traffic.Meter
	g := run(t, fx.Populate(&meter))
	g.create(t, "orders", 1)
	require.Contains(t, g.page(t, "topic?name=orders"), "No Kafka client has written or read records")
	g.floodAs(t, meter, "<script>\u202e")
	require.Contains(t, g.page(t, "topic?name=orders"), `<bdi>&lt;script&gt;\u202e</bdi>`)
	require.Contains(t, words(g.page(t, "topic?name=orders")), "B/s User:ANONYMOUS 127.0.0.1", "a narrow screen shows the rates first")
}

func TestClientsAreSensitive(t *testing.T) {
	t.Parallel()
	var meter *traffic.Meter
	off := run(t, fx.Populate(&meter), gatewaytest.Config(func(c *app.Config) { c.Admin.SensitivePages = "false" }))
	off.create(t, "orders", 1)
	off.floodAs(t, meter, "flooder")
	require.NotContains(t, off.page(t, "topic?name=orders"), "flooder")

	g := runWithLogin(t, fx.Populate(&meter))
	g.create(t, "orders", 1)
	g.floodAs(t, meter, "flooder")
	g.allow(t, "alice", kadm.NewACLs().Topics("orders"), kadm.OpDescribe)
	require.NotContains(t, g.as(t, "alice", "/console/topic?name=orders", http.StatusOK), "flooder")
	require.NotContains(t, g.as(t, "", "/metrics", http.StatusOK), "flooder")
	g.allow(t, "alice", kadm.NewACLs().Clusters(), kadm.OpDescribe)
	require.Contains(t, g.as(t, "alice", "/console/topic?name=orders", http.StatusOK), "flooder")
}

func TestGroupTablesShowAges(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "orders", 1, numberedRecords("orders", 0, 4)...)
	for group, offset := range map[string]int64{"current": 5, "late": 2} {
		require.NoError(t, g.admin.CommitAllOffsets(t.Context(), group, kadm.Offsets{"orders": {0: {Topic: "orders", At: offset}}}))
	}
	ages := func(path string) []string { return matches(`<td class="number age">([^<]*)<`, g.page(t, path)) }
	for _, path := range []string{"groups", "groups?sort=-age", "topic?name=orders"} {
		require.Len(t, ages(path), 2, path)
		require.Contains(t, ages(path), "0s", path)
		require.NotContains(t, ages(path), "", path)
	}
	require.Equal(t, []string{"late", "current"}, matches(`group\?name=([^"]*)`, g.page(t, "groups?sort=-age")))
	require.Regexp(t, `\ds$`, ages("group?name=late")[0])
	require.Regexp(t, `^\d\w*s$`, strings.Join(ages(""), " "), "the overview has the group that lags")
}

func TestAGroupWithoutAnAgeSaysSo(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "orders", 1, numberedRecords("orders", 0, 0)...)
	member := g.connect(t, kgo.ConsumerGroup("new"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	defer member.Close()
	require.NoError(t, member.PollFetches(t.Context()).Err())
	require.Contains(t, words(g.page(t, "group?name=new")), "unknown age of the oldest waiting record")
}

func TestOpenLettersStandBesideTheAge(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "jobs", 1)
	g.reject(t, "jobs", 0, 2)
	for _, path := range []string{"groups", "groups?sort=-age", "topic?name=jobs"} {
		require.Contains(t, words(g.page(t, path)), " 0 0s 3 dead letters ", path)
	}
}
