package cli_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// requireAwaited checks that the command and the console mark one member, which has up to an hour left.
func (f *groupFixture) requireAwaited(member string) {
	f.t.Helper()
	const left = `(1h0m0s|5\dm\d+s) left`
	described := f.run(f.t, []string{"groups", "describe", "g"})
	require.Regexp(f.t, `(?m)^`+member+`.* awaited, `+left+`$`, described)
	require.Equal(f.t, 1, strings.Count(described, "awaited"), described)
	require.Regexp(f.t, `"awaited_ms": 3\d{6}\b`, f.words("groups describe g --json"))
	page := f.page("/console/group?name=g")
	require.Contains(f.t, page, "A rebalance waits for 1 member.")
	require.Regexp(f.t, `Awaited, `+left+` none `+member, page)
}

func TestRebalanceWaitsForAClassicMember(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"memory", "durable"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newGroupFixture(t, name)
			ctx, cancel := context.WithCancel(t.Context())
			var joining sync.WaitGroup
			defer joining.Wait()
			defer cancel()
			join := func(instance string) (*kmsg.JoinGroupResponse, error) {
				client, err := kgo.NewClient(kgo.SeedBrokers(f.addr))
				if err != nil {
					return nil, err
				}
				defer client.Close()
				return (&kmsg.JoinGroupRequest{
					Group: "g", InstanceID: &instance, SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 3_600_000,
					ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
				}).RequestWith(ctx, client)
			}
			stuck, err := join("stuck")
			require.NoError(t, err)
			require.Contains(t, f.words("groups describe g"), "awaited", "its SyncGroup is missing")
			synced, err := (&kmsg.SyncGroupRequest{
				Group: "g", MemberID: stuck.MemberID, Generation: stuck.Generation, ProtocolType: stuck.ProtocolType, Protocol: stuck.Protocol,
			}).RequestWith(ctx, f.client)
			require.NoError(t, err)
			require.Zero(t, synced.ErrorCode)
			require.NotContains(t, f.words("groups describe g"), "REBALANCE")

			joining.Go(func() { _, _ = join("new") })
			require.Eventually(t, func() bool { return strings.Contains(f.words("groups list"), "PreparingRebalance") }, time.Minute, 10*time.Millisecond)
			f.requireAwaited("stuck")
		})
	}
}

func TestRebalanceWaitsForAConsumerMember(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t, "memory")
	heartbeat := func(member string, epoch int32) int32 {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch = "g", member, epoch
		if epoch == 0 {
			req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = 3_600_000, []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		resp, err := req.RequestWith(t.Context(), f.client)
		require.NoError(t, err)
		require.Zero(t, resp.ErrorCode)
		return resp.MemberEpoch
	}
	epoch := heartbeat("stuck", 0)
	heartbeat("new", 0)
	f.requireAwaited("stuck") // for its heartbeat
	heartbeat("stuck", epoch)
	f.requireAwaited("stuck") // for the partition that it has to revoke
}
