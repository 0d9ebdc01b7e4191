package memory_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
)

func joinShare(t *testing.T, c *memory.Coordinator, group string) coordinator.ShareHeartbeatResult {
	return c.ShareHeartbeat(t.Context(), coordinator.ShareHeartbeatRequest{Group: group, MemberID: "a", Topics: []string{"t"}})
}

func joinConsumer(t *testing.T, c *memory.Coordinator, group string) coordinator.ConsumerHeartbeatResult {
	return c.ConsumerHeartbeat(t.Context(), coordinator.ConsumerHeartbeatRequest{
		Group: group, MemberID: "a", Topics: []string{"t"}, Owned: []coordinator.TopicPartitions{},
	})
}

func TestGroupTypesExcludeEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := memory.New(coordinator.DefaultConfig()), t.Context()
		require.Zero(t, joinShare(t, c, "share").Code)
		require.Zero(t, joinConsumer(t, c, "consumer").Code)
		require.Equal(t, "Group consumer is not a share group.", joinShare(t, c, "consumer").Message)
		require.Equal(t, "Group share is not a consumer group.", joinConsumer(t, c, "share").Message)
		classic := coordinator.JoinRequest{
			Group: "share", SessionTimeout: time.Minute, ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range"}},
		}
		require.Equal(t, coordinator.InconsistentGroupProtocol, c.Join(ctx, classic).Code)
		outside := coordinator.HeartbeatRequest{Group: "share", Generation: -1}
		require.Equal(t, coordinator.GroupIDNotFound, c.CheckCommit(ctx, outside))
		for group, want := range map[string]coordinator.Code{"share": coordinator.NonEmptyGroup, "consumer": coordinator.GroupIDNotFound, "new": 0} {
			code, _ := c.CheckShareGroupEmpty(ctx, group, true)
			require.Equal(t, want, code, group)
		}
		require.Len(t, c.List(ctx, coordinator.Filter{Types: []string{"share"}, States: []string{"stable"}}), 1)

		// A name is free when its last session has ended, although nothing has accessed the group.
		for _, takeOver := range []func() coordinator.Code{
			func() coordinator.Code { return c.CheckCommit(ctx, outside) },
			func() coordinator.Code { return joinConsumer(t, c, "share").Code },
			func() coordinator.Code { return c.Join(ctx, classic).Code },
		} {
			time.Sleep(time.Hour)
			require.Zero(t, joinShare(t, c, "share").Code)
			time.Sleep(time.Hour)
			require.Zero(t, takeOver())
		}
		time.Sleep(time.Hour)
		_, err := c.DescribeShareGroups(ctx, c.IDs(), coordinator.Budget{Limit: 1 << 20})
		require.NoError(t, err)
		require.Empty(t, c.IDs())
		counts := c.Count()
		require.Zero(t, counts.Bytes+int64(counts.Members+counts.Groups[coordinator.Stable]))
		require.EqualValues(t, 7, counts.Rebalances)
	})
}

func TestShareGroupsCountTowardsTheLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := coordinator.DefaultConfig()
		cfg.MemoryBudget = 5000
		c := memory.New(cfg)
		require.Zero(t, joinShare(t, c, "first").Code)
		used := c.Count().Bytes
		require.Equal(t, coordinator.CoordinatorNotAvailable, joinShare(t, c, "second").Code)
		require.Equal(t, used, c.Count().Bytes)
		time.Sleep(time.Minute)
		require.Zero(t, joinShare(t, c, "second").Code)
		require.Equal(t, []string{"second"}, c.IDs())
	})
}
