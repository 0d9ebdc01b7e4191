package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
)

func TestConsumerProtocolGroup(t *testing.T) {
	t.Parallel()
	s := &scenario{addr: gatewaytest.Start(t)}
	run := func(line string) string { return s.run(t, strings.Fields(line)) }
	run("topics create orders --partitions 2")
	run("topics create refunds --partitions 1")
	s.produce(t, "orders", 0, 5)
	s.produce(t, "refunds", 0, 1)
	run("groups reset g --topic orders:0 --to-offset 2 --execute")
	client, err := kgo.NewClient(kgo.SeedBrokers(s.addr))
	require.NoError(t, err)
	defer client.Close()
	joined, err := (&kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberID: "a", SubscribedTopicNames: []string{"orders", "refunds"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}).RequestWith(t.Context(), client)
	require.NoError(t, err)

	words := func(line string) string { return strings.Join(strings.Fields(run(line)), " ") }
	require.Regexp(t, "^GROUP TYPE PROTOCOL STATE LAG AGE g consumer consumer Stable 4 (-|<age>)$", words("groups list"))
	require.Regexp(t, "^group g state Stable protocol consumer/uniform type consumer epoch "+fmt.Sprint(joined.MemberEpoch)+" lag 4 age (-|<age>) "+
		"MEMBER INSTANCE CLIENT HOST ASSIGNED a - kgo /127.0.0.1 orders/0 orders/1 refunds/0 "+
		"TOPIC PARTITION COMMITTED START END LAG AGE LAST-COMMIT MEMBER orders 0 2 0 5 3 <age> <age> ago a orders 1 - 0 0 0 - - a refunds 0 - 0 1 1 - - a$", words("groups describe --all"))
	require.Contains(t, run("groups reset g --topic orders --to-latest --execute"), "has members")
	require.Contains(t, run("groups forget g --topic orders"), "GROUP_SUBSCRIBED_TO_TOPIC")
	require.Contains(t, run("groups delete g"), "NON_EMPTY_GROUP")
}

func TestDescribeWithAClassicOnlyCoordinator(t *testing.T) {
	t.Parallel()
	classicOnly := struct{ coordinator.Coordinator }{memory.New(coordinator.DefaultConfig())}
	s := &scenario{addr: gatewaytest.Start(t, gatewaytest.Coordinator(classicOnly))}
	require.Contains(t, s.run(t, []string{"groups", "describe", "g"}), "GROUP_ID_NOT_FOUND")
}

func TestEmptyListExplainsTheMemoryCoordinator(t *testing.T) {
	t.Parallel()
	for name, explains := range map[string]bool{"memory": true, "durable": false} {
		addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = name }))
		var out, notes strings.Builder
		require.NoError(t, cli.RunWithInput(t.Context(), []string{"groups", "list", "--bootstrap", addr}, nil, nil, &out, &notes))
		require.Equal(t, explains, strings.Contains(notes.String(), "stopped groups are not listed"), name)
	}
}

func TestDescribeAllCoversStoppedGroups(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*app.Config){
		"memory":   func(c *app.Config) { c.Groups.Coordinator = "memory" },
		"durable":  func(c *app.Config) { c.Groups.Coordinator = "durable" },
		"unloaded": func(c *app.Config) { c.Groups.Coordinator, c.Groups.MaxGroups = "durable", 1 },
	} {
		s := &scenario{addr: gatewaytest.Start(t, gatewaytest.Config(configure))}
		run := func(line string) string { return s.run(t, strings.Fields(line)) }
		run("topics create orders")
		s.produce(t, "orders", 0, 5)
		for _, group := range []string{"deleted", "a", "b"} {
			run("groups reset " + group + " --topic orders --to-offset 2 --execute")
		}
		run("groups describe --all") // from now on, deletions leave tombstones
		run("groups delete deleted")
		require.Equal(t, run("groups describe a b"), run("groups describe --all"), name)
		require.Contains(t, run("groups describe --all --json"), `"lag": 3`, name)
	}
}
