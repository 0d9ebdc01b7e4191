package commits

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	firstOfOrders = cluster.Partition{Topic: "orders"}
	ofBilling     = observe.GroupPartition{Group: "billing", Partition: firstOfOrders}
)

// snapshotOfOrders has one partition, which is copied up to an offset.
func snapshotOfOrders(began time.Time, copied, end int64) *observe.Snapshot {
	t := &observe.Topic{
		Name: "orders", Source: observe.PresentFact(cluster.Topic{}, began),
		Stored: &state.Topic{Partitions: map[int32]*state.Partition{0: {SourcePosition: copied, TargetEnd: copied}}},
	}
	p := t.AddPartition()
	p.SourceBounds, p.TargetBounds = observe.PresentFact(cluster.Bounds{End: end}, began), observe.PresentFact(cluster.Bounds{End: copied}, began)
	p.StopCause = observe.StopCauseFact(nil, began)
	return &observe.Snapshot{BeganAt: began, Topics: []*observe.Topic{t}}
}

func TestCommitsDoNotWaitForTheEndOfARecreatedTopic(t *testing.T) {
	now := time.Now()
	g := gate{
		held: reading{offsets: map[observe.GroupPartition]kadm.Offset{ofBilling: {At: 900}}},
		mark: &observe.Mark{TakenAt: now, Ends: map[cluster.Partition]int64{firstOfOrders: 1000}},
	}
	for _, s := range []*observe.Snapshot{snapshotOfOrders(now.Add(-time.Second), 950, 950), snapshotOfOrders(now.Add(time.Second), 950, 1000)} {
		require.NoError(t, g.admit(t.Context(), nil, s, nil))
		require.Equal(t, []string{"orders/0"}, assess.BehindMark(s, g.mark))
	}
	require.NoError(t, g.admit(t.Context(), nil, snapshotOfOrders(now.Add(time.Minute), 10, 10), nil))
	require.Nil(t, g.mark)
	require.Empty(t, g.released.offsets, "the held commits belong to the old topic")
}

func TestNoCommitIsDueBeyondThatOfTheSource(t *testing.T) {
	g := gate{released: reading{offsets: map[observe.GroupPartition]kadm.Offset{ofBilling: {At: 8}}}}
	for onSource, want := range map[int64]int64{9: 8, 3: 3} {
		offset := observe.Offset{Partition: firstOfOrders, Source: kadm.Offset{At: onSource}, Target: kadm.Offset{At: -1}}
		due := g.due(snapshotOfOrders(time.Now(), 10, 10), &observe.Group{Name: "billing", Offsets: []observe.Offset{offset}})
		require.Len(t, due, 1)
		require.Equal(t, want, due[0].Translated)
	}
}

func TestEarlierCommitIsDueWhileTheLatestIsAheadOfItsMirror(t *testing.T) {
	var g gate
	// review releases a commit, dated by its offset, and returns the one that is due.
	review := func(commit, copied int64) int64 {
		g.released = reading{offsets: map[observe.GroupPartition]kadm.Offset{ofBilling: {At: commit}}, asOf: time.Unix(commit, 0)}
		offset := observe.Offset{Partition: firstOfOrders, Source: kadm.Offset{At: commit}, Target: kadm.Offset{At: -1}}
		due := g.due(snapshotOfOrders(time.Now(), copied, 100), &observe.Group{Name: "billing", Offsets: []observe.Offset{offset}})
		if len(due) == 0 {
			return -1
		}
		require.Equal(t, due[0].Translated, due[0].TargetAsOf.Unix(), "a commit keeps its own time")
		return due[0].Translated
	}
	require.EqualValues(t, -1, review(5, 0))
	require.EqualValues(t, -1, review(10, 4))
	require.EqualValues(t, 5, review(20, 9))
	require.EqualValues(t, -1, review(15, 9), "the group is reset")
	require.EqualValues(t, 15, review(30, 25))
	require.EqualValues(t, 35, review(35, 35))
	require.EqualValues(t, -1, review(40, 35), "30 is outdated")
}
