//go:build clients

package cli

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestStreamsProtocol counts words exactly once with group.protocol=streams (KIP-1071), while the application scales
// out, the gateway is killed, and the application scales in. It then manages the group with kafka-streams-groups.
func TestStreamsProtocol(t *testing.T) { testStreamsProtocol(t, "durable") }

func testStreamsProtocol(t *testing.T, coordinator string) {
	classPath, toolsPath := installExactlyOnceCount(t), install(t, "4.4")
	eachKillable(t, coordinator, func(t *testing.T, g killable) {
		tools := startTools(t, toolsPath)
		manage := func(args ...string) string {
			return tools.ok("", append([]string{"kafka-streams-groups", "--bootstrap-server", g.addr}, args...)...)
		}
		tools.ok("", "kafka-configs", "--bootstrap-server", g.addr, "--alter", "--entity-type", "groups", "--entity-name", "app",
			"--add-config", "streams.num.standby.replicas=1,streams.initial.rebalance.delay.ms=0")
		verify := feedWords(t, g)
		counts := readCommitted(t, g.addr, "counts")
		start := func(endpoint string) *process {
			return startJava(t, java(classPath, "ExactlyOnceCount", g.addr, t.TempDir(), "group.protocol=streams", "application.server="+endpoint))
		}

		// Two of the four tasks have state.
		first := start("127.0.0.1:1")
		awaitTasks(t, g.addr, 1, 4, 0)
		counts.awaitProgress()
		second := start("127.0.0.1:2")
		epoch := awaitTasks(t, g.addr, 2, 2, 1)
		counts.awaitProgress()
		require.Regexp(t, `app +Stable`, manage("--list", "--state"))
		require.Regexp(t, `ACTIVE: 0:\[\d\]; 1:\[\d\]; STANDBY: 1:\[\d\]`, manage("--describe", "--group", "app", "--members"))

		g.restart()
		if again := awaitTasks(t, g.addr, 2, 2, 1); coordinator == "durable" {
			require.GreaterOrEqual(t, again, epoch, "the group was restored")
		}
		counts.awaitProgress()
		first.stop()
		awaitTasks(t, g.addr, 1, 4, 0)
		counts.awaitProgress()
		verify(counts)
		require.Regexp(t, `app +app-words-repartition +[01] +\d+`, manage("--describe", "--group", "app", "--offsets"))
		if coordinator == "memory" {
			return // the group ends with its last member
		}

		second.stop()
		awaitTasks(t, g.addr, 0, 0, 0)
		require.Regexp(t, `app +words +1 +0`, manage("--reset-offsets", "--group", "app", "--input-topic", "words", "--to-earliest", "--execute"))
		require.Contains(t, manage("--delete", "--group", "app", "--delete-all-internal-topics"), "was successful")
		require.NotContains(t, manage("--list"), "app")
		topics, err := g.Admin.ListTopics(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"counts", "words"}, topics.Names())
	}, "--groups.consumer_heartbeat_interval=300ms", "--groups.consumer_session_timeout=20s")
}

// awaitTasks waits until the group "app" has some members, each with some active and standby tasks, and is not in a
// rebalance. It returns the group epoch.
func awaitTasks(t *testing.T, addr string, members, active, standby int) int32 {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()
	count := func(lists []kmsg.TaskIDs) (n int) {
		for _, list := range lists {
			n += len(list.Partitions)
		}
		return n
	}
	var group kmsg.StreamsGroupDescribeResponseGroup
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) { // includes the start of a JVM
		if resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"app"}}).RequestWith(t.Context(), client); err == nil {
			group = resp.Groups[0]
		}
		differs := slices.ContainsFunc(group.Members, func(m kmsg.StreamsGroupDescribeResponseGroupMember) bool {
			return count(m.Assignment.ActiveTasks) != active || count(m.Assignment.StandbyTasks) != standby
		})
		if (group.State == "Stable" || group.State == "Empty") && len(group.Members) == members && !differs {
			return group.Epoch
		}
		require.True(t, time.Now().Before(end), "waiting for %d members: %+v", members, group)
	}
}
