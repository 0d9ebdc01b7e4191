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
	measure := func(copyAge time.Duration, committed int64, changes ...func(*Snapshot)) Fact[Usage] {
		stored := &state.Partition{BeganAtMs: now.Add(-copyAge).UnixMilli()}
		topic := &Topic{Name: "orders", Stored: &state.Topic{Partitions: map[int32]*state.Partition{0: stored}}}
		topic.SourceConfigs.Value.Effective = cluster.Configs{"cleanup.policy": "delete", "retention.ms": "3600000", "retention.bytes": "-1"}
		partition := topic.AddPartition()
		partition.TargetBounds = PresentFact(cluster.Bounds{End: 10}, now)
		offset := Offset{Partition: partition.Name}
		offset.Target.At = committed
		snapshot := &Snapshot{BeganAt: now, SameOffsets: true, Topics: []*Topic{topic}, Groups: []*Group{{Offsets: []Offset{offset}}}}
		snapshot.GroupListing = PresentFact(GroupListing{}, now)
		snapshot.Groups[0].Presence = Present
		for _, change := range changes {
			change(snapshot)
		}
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

	promoting := func(s *Snapshot) { s.TargetOnly = true }
	require.Zero(t, measure(2*time.Hour, 10, promoting).Value.UnreadAge)
	for name, failure := range map[string]func(*Snapshot){
		"a group":           func(s *Snapshot) { s.Groups = append(s.Groups, new(Group)) },
		"the listing":       func(s *Snapshot) { s.GroupListing.Presence = Unknown },
		"the offsets topic": func(s *Snapshot) { s.GroupListing.Value.OffsetsTopicErr = cluster.ErrAgain },
	} {
		require.Equal(t, 2*time.Hour, measure(2*time.Hour, 10, failure, promoting).Value.UnreadAge, name)
		require.Zero(t, measure(2*time.Hour, 10, failure).Value.UnreadAge, name)
	}
}

func TestUnreadAgeOfAnUnknownGroup(t *testing.T) {
	topic := &Topic{Stored: &state.Topic{Partitions: map[int32]*state.Partition{0: {BeganAtMs: 2000}}}}
	now, partition := time.UnixMilli(10_000), topic.AddPartition()
	for timestamp, want := range map[int64]time.Duration{1000: 8 * time.Second, 7000: 3 * time.Second, 11_000: 8 * time.Second} {
		require.Equal(t, want, unreadAge(now, partition, timestamp, unknownCommit), timestamp)
	}
	require.Negative(t, unreadAge(now, partition, 11_000, 5), "a known group is at a new record")
}
