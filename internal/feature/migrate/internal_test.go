package migrate

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

func TestChangingObstacleIsOneFinding(t *testing.T) {
	reported := 0
	f := findings{added: func(Finding) { reported++ }}
	for held := range 3 {
		(&survey{topics: []*topic{{name: "orders", obstacle: fmt.Sprint(held)}}}).report(&f)
	}
	require.Equal(t, []Finding{{Error, "orders", "2"}}, f.sorted())
	require.Equal(t, 1, reported)
}

func TestTimestampsTellPendingBatchesApart(t *testing.T) {
	batch := func(offset, timestamp int64) (b state.Batch) {
		b.Add(&cluster.Record{Offset: offset, Timestamp: timestamp, Value: []byte("same")})
		return b
	}
	pending, counts := []state.Batch{batch(3, 100), batch(8, 200)}, []int64{1, 1}
	require.Equal(t, pending[:1], matching(pending, counts, 1, pending[0].Hash, pending[0].Times))
	require.Equal(t, pending, matching(pending, counts, 1, pending[0].Hash, batch(0, 300).Times))
}

// A job that follows a live source never reaches its end, but it is not behind for long.
func TestTombstoneClockOfALiveSource(t *testing.T) {
	now := time.Now()
	j := &job{
		state:   &state.Partition{Records: 1, CaughtUp: now.Add(-2 * time.Hour).UnixMilli()},
		cleanup: cleanup{compacts: true, tombstoneMillis: time.Hour.Milliseconds()},
	}
	note := func(stable int64) []state.Entry {
		return j.noteCaughtUp(&survey{began: now, from: map[cluster.Partition]cluster.Bounds{{}: {Stable: stable}}})
	}
	require.Empty(t, note(10))
	require.Len(t, j.passing(1), 1)
	require.Empty(t, j.passing(0))
	j.state.Next = 10
	require.Equal(t, []state.Entry{&state.CaughtUp{Time: now.UnixMilli()}}, note(20))
	require.Empty(t, j.passing(1))
}
