package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/fx"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestBothPluginsRun(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	addr := gatewaytest.Start(t, audit, redact, fx.Decorate(func() *zap.Logger { return zap.New(core) }))

	joined, signalJoined := context.WithCancel(t.Context())
	defer signalJoined()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ClientID("curious"), kgo.AllowAutoTopicCreation(),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { signalJoined() }))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	<-joined.Done()

	groups, err := kadm.NewClient(client).DescribeGroups(t.Context(), "billing")
	require.NoError(t, err)
	require.Len(t, groups["billing"].Members, 1)
	require.Equal(t, "hidden", groups["billing"].Members[0].ClientHost)

	lines := logs.FilterMessage("describing groups").All()
	require.Len(t, lines, 1)
	require.Equal(t, map[string]any{"principal": "User:ANONYMOUS", "client": "curious", "groups": []any{"billing"}}, lines[0].ContextMap())
}
