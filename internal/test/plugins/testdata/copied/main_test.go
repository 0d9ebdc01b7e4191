package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"example.com/mine/describegroups"
	"example.com/mine/listgroups"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCopiesServe(t *testing.T) {
	standard := gateway.Plugins(gateway.Without(kmsg.DescribeGroups, kmsg.ListGroups))
	addr := gatewaytest.Start(t, gatewaytest.Plugins(standard, describegroups.Module, listgroups.Module))
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("order")).FirstErr())
	require.NoError(t, client.PollRecords(t.Context(), 1).Err())

	admin := kadm.NewClient(client)
	listed, err := admin.ListGroups(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"billing"}, listed.Groups())
	described, err := admin.DescribeGroups(t.Context(), "billing")
	require.NoError(t, err)
	require.Len(t, described["billing"].Members, 1)
}
