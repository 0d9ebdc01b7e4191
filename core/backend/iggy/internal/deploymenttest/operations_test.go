//go:build synctests

package deploymenttest

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/util/network"
)

// command runs a command against some gateways, and returns its output with single spaces.
func (c *cluster) command(ctx context.Context, line string, at ...*node) (string, error) {
	args := strings.Fields(line)
	for _, n := range at {
		args = append(args, "-b", n.Address())
	}
	var out strings.Builder
	err := cli.Run(network.With(ctx, c.Clients), args, nil, &out, io.Discard)
	return strings.Join(strings.Fields(out.String()), " "), err
}

func TestRacks(t *testing.T) {
	racked := configure(func(c *app.Config) { c.Rack = map[int32]string{1: "east", 2: "west"}[c.NodeID] })
	eachServer(t, func(t *testing.T, c *cluster) {
		a, b, ofA, _ := c.pair()
		c.add()
		shown := func(n *node) (racks string) {
			for _, broker := range ask[*kmsg.MetadataResponse](n, &kmsg.MetadataRequest{Version: 12}).Brokers {
				racks += fmt.Sprint(broker.NodeID, ":")
				if broker.Rack != nil {
					racks += *broker.Rack
				}
			}
			return racks
		}
		for _, n := range c.all() {
			c.Await("the racks", func() bool { return shown(n) == "1:east2:west3:" })
			require.NotContains(t, n.Warnings(), "rack")
		}
		described := ask[*kmsg.DescribeClusterResponse](a, &kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1})
		require.Equal(t, []*string{new("east"), new("west"), nil}, []*string{described.Brokers[0].Rack, described.Brokers[1].Rack, described.Brokers[2].Rack})

		a.take(ofA)
		c.Await("the leader", func() bool { return b.leader(ofA).ID == a.ID })
		request := produceRequest("t", ofA.Index, by(1, 0, "a"))
		request.Version = 10
		require.Equal(t, new("east"), ask[*kmsg.ProduceResponse](b, request).Brokers[0].Rack, "the hint of the new leader")

		b.Stop()
		b.Config.Rack = "north"
		b.start()
		c.Await("the new rack", func() bool { return shown(a) == "1:east2:north3:" })
	}, racked)
}

func TestGatewaysShareStartupTopics(t *testing.T) {
	listed := configure(func(c *app.Config) {
		c.StartupTopics = app.StartupTopics{"a": {Partitions: 6, Configs: []string{"retention.ms=1d"}}, "b": {Name: "b.v1"}}
	})
	eachServer(t, func(t *testing.T, c *cluster) {
		nodes := []*node{c.prepare(), c.prepare(), c.prepare()}
		for _, n := range nodes {
			n.Start()
		}
		c.Settle()
		first, err := nodes[0].store().Topic(t.Context(), "a")
		require.NoError(t, err)
		require.EqualValues(t, 6, first.Partitions)
		require.Equal(t, "86400000", first.Overrides["retention.ms"])
		c.balanced(partitionsOf(first), nodes...)
		for _, n := range nodes {
			require.NotContains(t, n.Warnings(), "startup_topics")
			_, err := n.store().Topic(t.Context(), "b.v1")
			require.NoError(t, err)
		}

		late := c.prepare()
		late.Config.StartupTopics = app.StartupTopics{"a": {Partitions: 9, Configs: []string{"retention.ms=2d", "cleanup.policy=delete"}}, "c": {}}
		late.start()
		require.Contains(t, late.Warnings(), "partitions is 6, not 9; cleanup.policy is unset, not delete; retention.ms is 86400000, not 172800000")
		after, err := late.store().Topic(t.Context(), "a")
		require.NoError(t, err)
		require.Equal(t, first, after)
		for _, name := range []string{"b.v1", "c"} {
			_, err := late.store().Topic(t.Context(), name)
			require.NoError(t, err, name)
		}
	}, listed)
}

// A gateway that is not the controller creates a topic in the deployment's format too.
func TestFormatOfStartupTopics(t *testing.T) {
	eachOf(t, []iggytest.Version{iggytest.ClusterVersion()}, func(t *testing.T, c *cluster) {
		c.add()
		member := c.prepare()
		member.Config.StartupTopics = app.StartupTopics{"batch": {}, "record": {Configs: []string{"iggy.format=record"}}}
		member.start()
		for name := range member.Config.StartupTopics {
			topic, err := member.store().Topic(t.Context(), name)
			require.NoError(t, err)
			require.Equal(t, name, cmp.Or(topic.Overrides["iggy.format"], "record"))
		}
		member.Stop()
		require.NotContains(t, member.start().Warnings(), "a topic differs")
	}, configure(func(c *app.Config) { c.Iggy.Format = "batch" }))
}

func TestHealthNamesGatewaysThatAreDown(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, ofB := c.pair()
		health := func(healthy bool, want string, at ...*node) {
			t.Helper()
			out, err := c.command(t.Context(), "cluster health", at...)
			require.Contains(t, out, want)
			require.Equal(t, healthy, err == nil, "%v: %s", err, out)
		}
		health(true, "OK gateways 2 gateways are up OK partitions 3 partitions are served OK transactions none is hanging", b)
		_, err := c.command(t.Context(), "cluster unregister 2", a)
		require.ErrorContains(t, err, "stop it first")

		// The cluster still has a gateway that only the client cannot reach.
		heal := c.cut(b, sim.ClientIP)
		health(false, "FAIL gateways gateway 2: does not respond at "+b.Address(), b, a)
		health(false, fmt.Sprintf("FAIL partitions t/%d: is not served: its leader, gateway 2, does not respond UNKNOWN transactions", ofB.Index), b, a)
		health(false, "UNKNOWN partitions no gateway can be asked", b)
		heal()

		const down = "FAIL gateways gateway 2: is down or cannot reach the controller, and was at 10.0.1.2:9092"
		for _, stop := range []func(){b.Kill, b.Stop} {
			stop()
			c.Settle()
			health(false, down, a)
			b.start()
			c.Settle()
			health(true, "2 gateways are up", a)
		}

		b.Stop()
		a.Stop()
		a.start()
		health(false, down, a)
		require.Len(t, ask[*kmsg.DescribeClusterResponse](a, &kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1}).Brokers, 1, "nobody asked for fenced ones")
		out, err := c.command(t.Context(), "cluster unregister 2", a)
		require.NoError(t, err)
		require.Equal(t, "gateway 2 unregistered", out)
		health(true, "1 gateway is up", a)
		_, err = c.command(t.Context(), "cluster unregister 2", a)
		require.ErrorContains(t, err, "BROKER_ID_NOT_REGISTERED")

		c.cut(a, sim.IggyIP)
		health(false, "FAIL", a)
	})
}

func TestHealthWithoutController(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		_, member, _ := c.withoutController()
		out, err := c.command(t.Context(), "cluster health", member)
		require.Error(t, err)
		require.Contains(t, out, "FAIL gateways")
	})
}

// The command goes on when the only gateway that it was given fails.
func TestWatchHealth(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		_, b, _, _ := c.pair()
		watch := func(events func()) (string, error) {
			ctx, interrupt := context.WithCancel(t.Context())
			var err error
			out := async(func() (out string) {
				out, err = c.command(ctx, "cluster health --watch --json", b)
				return out
			})
			time.Sleep(time.Minute)
			events()
			time.Sleep(time.Minute)
			interrupt()
			lines := receive(t, out)
			return lines, err
		}
		out, err := watch(func() {})
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(out, `"healthy"`), "only changes are printed")

		out, err = watch(func() { b.Kill(); time.Sleep(time.Minute); b.start() })
		require.NoError(t, err)
		require.Regexp(t, `^{[^{]*"healthy":true.*"healthy":false.*"subject":"gateway 2","message":"is down.*"healthy":true`, out)

		_, err = watch(b.Stop)
		require.ErrorContains(t, err, "the cluster has problems")
	})
}
