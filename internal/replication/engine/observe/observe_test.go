package observe

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A comparison that reuses configs must neither count as a fresh one nor put the next one off.
func TestSnapshotIsAsOldAsItsOldestConfigs(t *testing.T) {
	now := time.Now()
	readAgo := func(age time.Duration) *Topic {
		return &Topic{SourceConfigs: PresentFact(cluster.Description{}, now.Add(-age))}
	}
	s := &Snapshot{BeganAt: now, Topics: []*Topic{readAgo(0), {Name: "with unknown configs"}}}
	require.Equal(t, now, s.ConfigsAsOf())
	s.Topics = append(s.Topics, readAgo(7*time.Second), readAgo(time.Second))
	require.Equal(t, now.Add(-7*time.Second), s.ConfigsAsOf())
}

func TestTimestampsTellPendingBatchesApart(t *testing.T) {
	batch := func(offset, timestamp int64) (b state.Batch) {
		b.Add(&cluster.Record{Offset: offset, Timestamp: timestamp, Value: []byte("same")})
		return b
	}
	pending, counts := []state.Batch{batch(3, 100), batch(8, 200)}, []int64{1, 1}
	require.Equal(t, pending[:1], matching(pending, counts, 1, pending[0].ContentHash, pending[0].TimestampsHash))
	require.Equal(t, pending, matching(pending, counts, 1, pending[0].ContentHash, batch(0, 300).TimestampsHash))
}

func TestAgeOfAnUnknownFact(t *testing.T) {
	var a unknownTimes
	round := func(second int64, fails bool) (since int64) {
		if a.beginRound(time.Unix(second, 0)); fails {
			since = a.unknown("orders", kerr.LeaderNotAvailable).Since.Unix()
		}
		return since
	}
	require.Equal(t, []int64{1, 1, 0, 4}, []int64{round(1, true), round(2, true), round(3, false), round(4, true)})
}

func TestPauseWalk(t *testing.T) {
	longest := func(timestamps ...int64) int64 {
		last := timestamps[len(timestamps)-1]
		w := pauseWalk{latest: last, earliest: last}
		for at := last; at >= 0; at -= 10 {
			i, _ := slices.BinarySearch(timestamps, at)
			w.add(at, timestamps[i])
		}
		return w.longest
	}
	require.InDelta(t, 300, longest(500, 600, 900, 901, 1000), 10, "the time before the first record is no gap")
	require.Zero(t, longest(980, 990, 1000))
}
