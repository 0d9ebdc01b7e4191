package lag_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/internal/groups/lag"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRecords(t *testing.T) {
	for committed, want := range map[int64]int64{lag.NoCommit: 60, 0: 100, 70: 30, 100: 0, 101: 0} {
		require.Equal(t, want, lag.Records(committed, 40, 100), committed)
	}
}

func TestPositions(t *testing.T) {
	g := lag.NewGroup()
	g.Commit(lag.Partition{Topic: "committed", Index: 1}, 7)
	g.Commit(lag.Partition{Topic: "deleted"}, 3)
	g.Subscribe("subscribed", "missing")
	g.Hold(lag.Member{}, "held", 5)
	counts := map[string]int32{"committed": 2, "subscribed": 1, "held": 1, "other": 1}
	require.Equal(t, map[lag.Partition]int64{
		{Topic: "committed", Index: 0}: lag.NoCommit, {Topic: "committed", Index: 1}: 7, {Topic: "deleted", Index: 0}: 3, {Topic: "subscribed", Index: 0}: lag.NoCommit, {Topic: "held", Index: 0}: lag.NoCommit,
	}, g.Positions(func(topic string) int32 { return counts[topic] }))
}

func TestReadingAClassicGroupExpiresNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := memory.New(coordinator.DefaultConfig())
		joined := c.Join(t.Context(), coordinator.JoinRequest{
			Group: "g", SessionTimeout: time.Minute, ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range"}},
		})
		held := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: []int32{1}}}}
		c.Sync(t.Context(), coordinator.SyncRequest{
			Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
			Assignments: []coordinator.Assignment{{MemberID: joined.MemberID, Data: held.AppendTo(nil)}},
		})
		time.Sleep(time.Hour)
		g := lag.NewGroup()
		require.NoError(t, g.AddMembers(t.Context(), c, "g", coordinator.TypeClassic))
		require.Equal(t, map[lag.Partition]lag.Member{{Topic: "orders", Index: 1}: {ID: joined.MemberID}}, g.Held)
		require.Len(t, c.List(t.Context(), coordinator.Filter{States: []string{"Stable"}}), 1)
	})
}
