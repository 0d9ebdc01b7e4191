package observe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// The fake target reports no storage and serves no records.
func TestUnreadAgeOfAMirrorThatCannotBeMeasured(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	measure := func(copyAge time.Duration, committed int64) Fact[Usage] {
		stored := &state.Partition{BeganAtMs: now.Add(-copyAge).UnixMilli()}
		topic := &Topic{Name: "orders", Stored: &state.Topic{Partitions: map[int32]*state.Partition{0: stored}}}
		topic.SourceConfigs.Value.Effective = cluster.Configs{"cleanup.policy": "delete", "retention.ms": "3600000", "retention.bytes": "-1"}
		partition := topic.AddPartition()
		partition.TargetBounds = PresentFact(cluster.Bounds{End: 10}, now)
		offset := Offset{Partition: partition.Name}
		offset.Target.At = committed
		snapshot := &Snapshot{BeganAt: now, SameOffsets: true, Topics: []*Topic{topic}, Groups: []*Group{{Offsets: []Offset{offset}}}}
		observer := observerOf(t, new(fakeBroker), new(fakeBroker), pair.Options{})
		require.NoError(t, observer.AddUsage(t.Context(), snapshot))
		return topic.Usage
	}
	usage := measure(2*time.Hour, 1)
	require.Error(t, usage.Err)
	require.Equal(t, 2*time.Hour, usage.Value.UnreadAge)

	require.Zero(t, measure(time.Minute, 1).Value.UnreadAge, "the copy is younger than retention.ms")
	require.Zero(t, measure(2*time.Hour, noOffset).Value.UnreadAge, "no group reads the topic")
	require.Zero(t, measure(2*time.Hour, 10).Value.UnreadAge, "the group has read everything")
}
