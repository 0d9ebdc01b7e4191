package migration

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	sides "github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/provision"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

// This file has requests that were meant for a broker which has left its cluster.

const (
	departedID   = 0 // below the gateway's, so it is listed first
	departedHost = "departed.invalid"
)

// dialDeparted closes each connection to the departed broker, as a proxy in front of it would. No dial fails.
func dialDeparted(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); host != departedHost {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	near, far := net.Pipe()
	go func() {
		_, _ = far.Read(make([]byte, 4096))
		_ = far.Close()
	}()
	return near, nil
}

// afterDeparture returns a target, and its metadata from before a broker left. The client still takes that
// broker for the controller and for the coordinator of the group billing, which has committed offset 4.
func afterDeparture(t *testing.T) (*sides.Pair, cluster.Metadata) {
	t.Parallel()
	var listed atomic.Bool
	side := start(t,
		gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = "durable" }),
		editing("controller", func(_ *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
			if listed.Load() {
				resp.Brokers = slices.Concat([]kmsg.MetadataResponseBroker{{NodeID: departedID, Host: departedHost, Port: 1}}, resp.Brokers)
				resp.ControllerID = departedID
			}
		}),
		editing("coordinator", func(_ *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
			if listed.Load() {
				resp.Coordinators[0].NodeID = departedID
			}
		}))
	side.Create(t, "orders", 1)
	side.Commit(t, "billing", "orders", 0, 4)

	listed.Store(true)
	defer listed.Store(false)
	client := side.NewClient(t, kgo.Dialer(dialDeparted), kgo.MetadataMaxAge(time.Hour),
		kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
	p, err := sides.New(nil, client, sides.Options{Offsets: sides.Translated, Timeout: migratetest.Patience})
	require.NoError(t, err)
	t.Cleanup(p.Close)
	before, err := p.Target.Metadata(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, departedID, before.Brokers[0])
	migratetest.Await(t, "a request to the coordinator", func() bool {
		req := &kmsg.DescribeGroupsRequest{Groups: []string{"billing"}}
		return p.Target.Client.RequestSharded(t.Context(), req)[0].Meta.NodeID == departedID
	})
	return p, before
}

func TestProfileAfterABrokerHasLeft(t *testing.T) {
	p, before := afterDeparture(t)
	profile, err := provision.Target{Pair: p}.Profile(t.Context(), before)
	require.NoError(t, err)
	require.True(t, profile.Gateway)
	require.Positive(t, profile.FreeBytes)
	require.Contains(t, profile.Defaults, "retention.ms")
}

func TestBrokerConfigsAfterABrokerHasLeft(t *testing.T) {
	p, before := afterDeparture(t)
	brokers, err := p.Target.DescribeBrokers(t.Context(), before.Brokers, cluster.GatewayTraits)
	require.NoError(t, err)
	require.Len(t, brokers, 1)
	require.Equal(t, before.Brokers[1], brokers[0].ID)
	require.True(t, brokers[0].Effective.AreOfGateway())
}

func TestGroupsAfterABrokerHasLeft(t *testing.T) {
	p, before := afterDeparture(t)
	groups, err := p.Target.ListGroups(t.Context(), before)
	require.NoError(t, err)
	require.Equal(t, []string{"billing"}, groups.Groups())
}

func TestCreationAfterTheControllerHasLeft(t *testing.T) {
	p, _ := afterDeparture(t)
	require.NoError(t, p.Target.Retry(t.Context(), func() error {
		_, err := p.Target.Admin.CreateTopic(t.Context(), 1, -1, nil, "prices")
		return err
	}))
}

func TestOffsetsAfterTheCoordinatorHasLeft(t *testing.T) {
	p, _ := afterDeparture(t)
	groups, err := p.Target.FetchOffsets(t.Context(), []string{"billing"}, nil)
	require.NoError(t, err)
	require.NoError(t, groups["billing"].Err)
	require.EqualValues(t, 4, groups["billing"].OffsetResponses["orders"][0].At)
}
