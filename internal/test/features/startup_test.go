package features

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
)

// creations calls a function before each topic is created.
type creations struct {
	backend.Backend
	before func()
}

func (c creations) Unwrap() backend.Backend { return c.Backend }

func (c creations) CreateTopic(ctx context.Context, topic backend.NewTopic) (backend.Topic, error) {
	c.before()
	return c.Backend.CreateTopic(ctx, topic)
}

// No client can connect earlier, and have a topic auto-created with the defaults.
func TestStartupTopicsExistBeforeTheListenersOpen(t *testing.T) {
	t.Parallel()
	var store backend.Backend
	var listening []bool
	gatewaytest.Start(t, fx.Populate(&store), gatewaytest.ACLs(),
		fx.Decorate(func(b backend.Backend, node *settings.Node) backend.Backend {
			return creations{b, func() { listening = append(listening, node.Listeners() != nil) }}
		}),
		gatewaytest.Config(func(c *app.Config) {
			c.Topics.DefaultPartitions = 2
			c.StartupTopics = app.StartupTopics{"orders": {Partitions: 3, Configs: []string{"cleanup.policy=compact,delete"}}, "audit": {}}
		}))
	require.Equal(t, []bool{false, false}, listening)
	orders, err := store.Topic(t.Context(), "orders")
	require.NoError(t, err)
	audit, err := store.Topic(t.Context(), "audit")
	require.NoError(t, err)
	require.Equal(t, []int32{3, 2}, []int32{orders.Partitions, audit.Partitions})
	require.Equal(t, map[string]string{"cleanup.policy": "compact,delete"}, orders.Overrides)
}

func TestNoStartWithoutTheStartupTopics(t *testing.T) {
	t.Parallel()
	c := app.DefaultConfig()
	c.Server.Listen, c.Admin.Listen, c.Storage.Dir = "127.0.0.1:0", "", t.TempDir()
	c.StartupTopics = app.StartupTopics{"a_b": {}}
	first := fx.New(app.Options(c, zap.NewNop()), gateway.Plugins())
	require.NoError(t, first.Start(t.Context()))
	require.NoError(t, first.Stop(t.Context()))
	for want, topic := range map[string]app.StartupTopic{
		"startup_topics.t: cannot create topic a.b: it collides with the existing topic a_b": {Name: "a.b"},
		"startup_topics.t.partitions: 10001 is out of range":                                 {Partitions: 10_001},
	} {
		c.StartupTopics = app.StartupTopics{"t": topic}
		require.ErrorContains(t, app.Serve(t.Context(), c, zap.NewNop(), gateway.Plugins()), want)
	}
}

// fullStore refuses topics of several partitions until it has space. An auto-creation would
// succeed, like one that comes just after space has been freed.
type fullStore struct {
	backend.Backend
	refusal  error
	hasSpace *atomic.Bool
}

func (s fullStore) Unwrap() backend.Backend { return s.Backend }

func (s fullStore) CreateTopic(ctx context.Context, topic backend.NewTopic) (backend.Topic, error) {
	if topic.Partitions > 1 && !s.hasSpace.Load() {
		return backend.Topic{}, s.refusal
	}
	return s.Backend.CreateTopic(ctx, topic)
}

func TestStartupTopicsWaitForSpace(t *testing.T) {
	t.Parallel()
	for _, refusal := range []error{backend.ErrStorage, backend.ErrTooManyTopics} {
		var hasSpace atomic.Bool
		client, err := kgo.NewClient(kgo.SeedBrokers(gatewaytest.Start(t,
			fx.Decorate(func(b backend.Backend) backend.Backend { return fullStore{b, refusal, &hasSpace} }),
			gatewaytest.Config(func(c *app.Config) { c.StartupTopics = app.StartupTopics{"orders": {Partitions: 3}} }))))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		autoCreate := func(name string) kmsg.MetadataResponseTopic {
			req := kmsg.NewPtrMetadataRequest()
			req.AllowAutoTopicCreation = true
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
			resp, err := req.RequestWith(t.Context(), client.SeedBrokers()[0])
			require.NoError(t, err)
			return resp.Topics[0]
		}
		require.Len(t, autoCreate("other").Partitions, 1)
		require.Equal(t, kerr.LeaderNotAvailable.Code, autoCreate("orders").ErrorCode)
		hasSpace.Store(true)
		require.Eventually(t, func() bool { return len(autoCreate("orders").Partitions) == 3 }, time.Minute, 20*time.Millisecond)
	}
}

func TestRackOfASingleGateway(t *testing.T) {
	t.Parallel()
	client, err := kgo.NewClient(kgo.SeedBrokers(gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Rack = "east" }))))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	brokers, err := admin.ListBrokers(t.Context())
	require.NoError(t, err)
	require.Equal(t, new("east"), brokers[0].Rack)
	configs, err := admin.DescribeBrokerConfigs(t.Context(), 1)
	require.NoError(t, err)
	values := map[string]string{}
	for _, c := range configs[0].Configs {
		values[c.Key] = c.MaybeValue()
	}
	require.Equal(t, "east", values["broker.rack"])
}
