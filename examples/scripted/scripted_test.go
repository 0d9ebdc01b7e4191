package scripted

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
)

func TestRebalance(t *testing.T) {
	fake := &coordinatortest.Fake{HeartbeatFunc: func(context.Context, coordinator.HeartbeatRequest) coordinator.Code {
		return coordinator.RebalanceInProgress
	}}
	addr := gatewaytest.Start(t, gatewaytest.Coordinator(fake))
	require.ErrorIs(t, sendHeartbeat(t, addr), kerr.RebalanceInProgress)
}

// sendHeartbeat returns the Kafka error with which a gateway responds to a heartbeat.
func sendHeartbeat(t *testing.T, addr string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()
	heartbeat := kmsg.HeartbeatRequest{Group: "orders", MemberID: "me"}
	resp, err := heartbeat.RequestWith(t.Context(), client)
	require.NoError(t, err)
	return kerr.ErrorForCode(resp.ErrorCode)
}

// A consumer rejoins its group when a heartbeat reports a rebalance.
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
