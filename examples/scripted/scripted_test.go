package scripted

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
)

func TestRefusedCommit(t *testing.T) {
	groups := coordinatortest.OverMemory()
	groups.CheckCommitFunc = func(context.Context, coordinator.HeartbeatRequest) coordinator.Code {
		return coordinator.IllegalGeneration
	}
	addr := gatewaytest.Start(t, gatewaytest.Coordinator(groups))
	require.ErrorIs(t, consumeAndCommit(t, addr), kerr.IllegalGeneration)
}

// consumeAndCommit is the application under test. It consumes one record in a group, and returns its commit's error.
func consumeAndCommit(t *testing.T, addr string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("order")).FirstErr())
	fetches := client.PollRecords(t.Context(), 1)
	require.NoError(t, fetches.Err())
	return client.CommitRecords(t.Context(), fetches.Records()...)
}

// A consumer rejoins its group when a heartbeat reports a rebalance. This Fake has no real coordinator behind it.
func TestConsumerJoinsAgain(t *testing.T) {
	joins := make(chan coordinator.JoinRequest, 100)
	fake := &coordinatortest.Fake{
		JoinFunc: func(_ context.Context, r coordinator.JoinRequest) coordinator.JoinResult {
			joins <- r
			p := r.Protocols[0]
			return coordinator.JoinResult{Generation: 1, ProtocolType: r.ProtocolType, Protocol: p.Name, LeaderID: "me", MemberID: "me",
				Members: []coordinator.JoinedMember{{MemberID: "me", Metadata: p.Metadata}}}
		},
		SyncFunc: func(_ context.Context, r coordinator.SyncRequest) coordinator.SyncResult {
			return coordinator.SyncResult{ProtocolType: *r.ProtocolType, Protocol: *r.Protocol, Assignment: r.Assignments[0].Data}
		},
		LeaveFunc: func(context.Context, string, []coordinator.Identity) (coordinator.Code, []coordinator.Code) {
			return coordinator.None, []coordinator.Code{coordinator.None}
		},
	}
	fake.HeartbeatFunc = func(context.Context, coordinator.HeartbeatRequest) coordinator.Code {
		return coordinator.RebalanceInProgress
	}
	addr := gatewaytest.Start(t, gatewaytest.Coordinator(fake))
	consumer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumerGroup("orders"), kgo.ConsumeTopics("orders"),
		kgo.AllowAutoTopicCreation(), kgo.HeartbeatInterval(10*time.Millisecond))
	require.NoError(t, err)
	defer consumer.Close()

	require.Empty(t, (<-joins).MemberID)
	require.Equal(t, "me", (<-joins).MemberID)
}
