package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

// groupFixture has the topic "orders", with 5 and 2 records in its two partitions.
type groupFixture struct {
	*scenario
	t      *testing.T
	client *kgo.Client
	admin  string
}

func newGroupFixture(t *testing.T, coordinatorName string) *groupFixture {
	f := &groupFixture{t: t}
	f.scenario = &scenario{addr: gatewaytest.Start(t, gatewaytest.Admin(&f.admin), gatewaytest.Config(func(c *app.Config) {
		c.Groups.Coordinator, c.Groups.RetainClientIdentity = coordinatorName, "false"
		c.Groups.ConsumerSessionTimeout = time.Hour
	}))}
	f.words("topics create orders --partitions 2")
	f.produce(t, "orders", 0, 5)
	f.produce(t, "orders", 1, 2)
	var err error
	f.client, err = kgo.NewClient(kgo.SeedBrokers(f.addr), kgo.MaxVersions(nil)) // the default lacks streams groups
	require.NoError(t, err)
	t.Cleanup(f.client.Close)
	return f
}

// words runs a command and returns its output with single spaces.
func (f *groupFixture) words(line string) string {
	return strings.Join(strings.Fields(f.run(f.t, strings.Fields(line))), " ")
}

// page returns a page of the admin listener, with single spaces in place of its tags.
func (f *groupFixture) page(path string) string {
	req, err := http.NewRequestWithContext(f.t.Context(), http.MethodGet, f.admin+path, nil)
	require.NoError(f.t, err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(f.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(f.t, err)
	return strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(string(body), " ")), " ")
}

// requireLag checks that the commands and both console pages agree.
func (f *groupFixture) requireLag(group, state string, lag int) {
	f.t.Helper()
	require.Contains(f.t, f.words("groups describe "+group), fmt.Sprintf(" lag %d ", lag))
	if state != "No members" {
		require.Regexp(f.t, fmt.Sprintf(`(?m)^%s( +\S+){3} +%d `, group, lag), f.run(f.t, []string{"groups", "list"}))
	}
	require.Contains(f.t, f.page("/console/group?name="+group), fmt.Sprintf(" %d lag in ", lag))
	require.Contains(f.t, f.page("/console/groups"), fmt.Sprintf(" %s %s %d ", group, state, lag))
}

func TestConsoleLagAgreesWithDescribe(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t, "memory")
	f.words("groups reset stopped --topic orders:0 --to-offset 4 --execute")
	f.requireLag("stopped", "No members", 3)

	_, err := (&kmsg.ConsumerGroupHeartbeatRequest{
		Group: "modern", MemberID: "a", SubscribedTopicNames: []string{"orders"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}).RequestWith(t.Context(), f.client)
	require.NoError(t, err)
	f.requireLag("modern", "Stable", 7)

	classic, err := kgo.NewClient(kgo.SeedBrokers(f.addr), kgo.ConsumerGroup("classic"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, err)
	defer classic.Close()
	require.NoError(t, classic.PollRecords(t.Context(), 1).Err())
	f.requireLag("classic", "Stable", 7)

	f.words("topics create unread")
	require.Regexp(t, `LAG orders .* 7 unread .* -$`, f.words("topics list"), "the largest lag, not the sum")
	metrics := f.page("/metrics")
	for _, group := range []string{"classic", "modern"} {
		require.Contains(t, metrics, `kafka_gateway_consumer_uncommitted_lag_records{group="`+group+`",partition="0",topic="orders"} 5`)
	}
	require.NotContains(t, metrics, `uncommitted_lag_records{group="stopped"`)
}

func TestStreamsGroup(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t, "memory")
	f.words("groups reset app --topic orders:0 --to-offset 4 --execute")
	configured, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "app",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "streams.initial.rebalance.delay.ms", Value: new("0")}},
	}}}).RequestWith(t.Context(), f.client)
	require.NoError(t, err)
	require.Zero(t, configured.Resources[0].ErrorCode)
	for group, source := range map[string]string{"app": "orders", "waiting": "missing"} {
		join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		join.Group, join.MemberID, join.ProcessID, join.RebalanceTimeoutMillis = group, "a", new("p"), 60_000
		join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{source}},
		}}
		joined, err := join.RequestWith(t.Context(), f.client.SeedBrokers()[0])
		require.NoError(t, err)
		require.Zero(t, joined.ErrorCode)
	}

	require.Regexp(t, "^GROUP TYPE PROTOCOL STATE LAG AGE app streams streams Stable 3 (-|<age>) waiting streams streams NotReady - -$", f.words("groups list"))
	require.Contains(t, f.words("groups describe app"), "MEMBER INSTANCE CLIENT HOST ASSIGNED ACTIVE STANDBY a - - - orders/0 orders/1 0_0 0_1 - "+
		"TOPIC PARTITION COMMITTED START END LAG AGE LAST-COMMIT MEMBER orders 0 4 0 5 1 <age> <age> ago a orders 1 - 0 2 2 - - a")
	require.Contains(t, f.words("groups describe waiting"), "state NotReady")
	f.requireLag("app", "Stable", 3)
	require.Regexp(t, `app Stable 3 \w+ 1 streams waiting Not ready`, f.page("/console/groups"))
	require.Contains(t, f.page("/metrics"), `kafka_gateway_consumer_subscribed{group="app",topic="orders"} 1`)
	require.Contains(t, f.page("/console/group?name=app"), "process p orders Active tasks: 0: 0–1")
	require.Contains(t, f.page("/metrics"), `kafka_gateway_groups{state="NotReady"} 1`)
	require.Contains(t, f.page("/metrics"), `kafka_gateway_consumer_lag_records{group="app",partition="0",topic="orders"} 1`)
	require.Contains(t, f.page("/metrics"), `kafka_gateway_consumer_uncommitted_lag_records{group="app",partition="1",topic="orders"} 2`)
	require.Contains(t, f.words("groups reset app --to-latest --execute"), "has members")
	require.Contains(t, f.words("groups forget app --topic orders"), "GROUP_SUBSCRIBED_TO_TOPIC")
	require.Contains(t, f.words("groups delete app"), "NON_EMPTY_GROUP")
}

func TestShareGroup(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"memory", "durable"} {
		t.Run(name, func(t *testing.T) {
			f := newGroupFixture(t, name)
			offsets := kadm.Offsets{}
			offsets.AddOffset("orders", 0, 1, -1)
			_, err := kadm.NewClient(f.client).AlterShareGroupOffsets(t.Context(), "queue", offsets)
			require.NoError(t, err)
			require.Equal(t, "GROUP TYPE PROTOCOL STATE LAG AGE KEPT DEAD-LETTERS queue share share Empty 4 <age> 0 0", f.words("groups list"))
			require.Contains(t, f.words("groups reset queue --shift-by 2 --execute"), "orders 0 1 3 reset")
			f.requireLag("queue", "Empty", 2)
			require.Contains(t, f.page("/metrics"), `kafka_gateway_consumer_lag_records{group="queue",partition="0",topic="orders"} 2`)

			heartbeat := func(epoch int32) {
				resp, err := (&kmsg.ShareGroupHeartbeatRequest{
					GroupID: "queue", MemberID: "a", MemberEpoch: epoch, SubscribedTopicNames: []string{"orders"},
				}).RequestWith(t.Context(), f.client)
				require.NoError(t, err)
				require.Zero(t, resp.ErrorCode)
			}
			heartbeat(0)
			require.Regexp(t, "lag 2 age (-|<age>) MEMBER INSTANCE CLIENT HOST ASSIGNED a - - - orders/0 orders/1 "+
				"TOPIC PARTITION COMMITTED START END LAG AGE LAST-COMMIT MEMBER orders 0 3 0 5 2 <age> - a orders 1 - 0 2 - - - a", f.words("groups describe --all"))
			require.Regexp(t, `queue Stable 2 \d\w*s 1 share`, f.page("/console/groups"))
			require.Contains(t, f.page("/console/group?name=queue"), "2 partitions orders 0–1 Share offsets")
			require.Contains(t, f.words("groups reset queue --to-latest --execute"), "has members")
			require.Contains(t, f.words("groups forget queue --topic orders"), "has members")
			require.Contains(t, f.words("groups delete queue"), "NON_EMPTY_GROUP")

			heartbeat(-1)
			require.Contains(t, f.words("groups forget queue --topic orders:0"), "only for whole topics")
			require.Contains(t, f.words("groups delete queue --dry-run"), "1 committed offset")
			require.Contains(t, f.words("groups delete queue"), "queue deleted")
			require.Contains(t, f.words("groups describe queue"), "GROUP_ID_NOT_FOUND")
		})
	}
}

func TestDescribeAndTheConsoleShowKeptJobs(t *testing.T) {
	t.Parallel()
	const deliveryLimit = 5
	f := newGroupFixture(t, "durable")
	f.words("groups reset queue --share --topic orders --to-earliest --execute")
	require.NotContains(t, f.words("groups describe queue"), "kept")
	require.NotContains(t, f.page("/console/group?name=queue"), "kept")

	worker, err := kgo.NewClient(kgo.SeedBrokers(f.addr), kgo.ShareGroup("queue"), kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(50*time.Millisecond))
	require.NoError(t, err)
	defer worker.Close()
	for kept := map[int32]bool{}; len(kept) < 2; { // the first job of each partition fails
		for _, job := range worker.PollFetches(t.Context()).Records() {
			if job.Offset > 0 {
				job.Ack(kgo.AckAccept)
				continue
			}
			job.Ack(kgo.AckRelease)
			if job.DeliveryCount() >= deliveryLimit {
				kept[job.Partition] = true
			}
		}
		require.NoError(t, worker.FlushAcks(t.Context()))
	}
	worker.Close()
	f.produce(t, "orders", 0, 1)

	require.Contains(t, f.words("groups describe queue"), " lag 3 age <age> kept 2 ")
	require.Regexp(t, ` queue share share \w+ 3 <age> 2 0$`, f.words("groups list"))
	for _, list := range []string{"/console/", "/console/groups", "/console/topic?name=orders"} {
		require.Regexp(t, ` 3 \d\w*s 2 kept `, f.page(list), list)
	}
	require.Regexp(t, `"lag": ?3, ?"age_ms": ?\d+, ?"kept": ?2`, f.words("groups describe queue --json"))
	require.Regexp(t, ` 3 lag in 2 partitions \w+ age of the oldest waiting record 2 kept after failures `, f.page("/console/group?name=queue"))
}

func TestIDWithBothKindsOfOffsets(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t, "memory")
	require.Contains(t, f.words("groups reset both --share --topic orders:0 --to-offset 1 --execute"), "orders 0 - 1 reset")
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 4, -1)
	require.NoError(t, kadm.NewClient(f.client).CommitAllOffsets(t.Context(), "both", offsets))

	for _, step := range []struct{ command, result, warning string }{
		{"describe both", "type share", "also has a consumer group's"},
		{"reset both --shift-by -1 --execute", "orders 0 4 3 reset", "also has a share group's"},
		{"reset both --shift-by 1 --execute --share", "orders 0 1 2 reset", "also has a consumer group's"},
		{"forget both --topic orders", "orders forgotten", "also has a consumer group's"},
	} {
		var out, warnings strings.Builder
		require.NoError(t, cli.RunWithInput(t.Context(), strings.Fields("groups "+step.command+" -b "+f.addr), nil, strings.NewReader(""), &out, &warnings))
		require.Contains(t, strings.Join(strings.Fields(out.String()), " "), step.result)
		require.Contains(t, warnings.String(), step.warning)
	}
	require.Equal(t, "TOPIC PARTITION COMMITTED NEW STATE orders 0 3 0 would be reset", f.words("groups reset both --to-earliest"))
}
