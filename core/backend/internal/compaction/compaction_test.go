package compaction_test

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestPass(t *testing.T) {
	type rec = compaction.Record
	const keep, remove = compaction.Keep, compaction.Remove
	a, b, c := []byte("a"), []byte("b"), []byte("c")
	for name, test := range map[string]struct {
		log     []rec
		from    int64
		maxKeys int
		end     int64
		want    []compaction.Verdict
	}{
		"a later record supersedes": {
			log: []rec{{Key: a}, {Key: b}, {Key: a}}, maxKeys: 9, end: 3,
			want: []compaction.Verdict{remove, keep, keep},
		},
		"compacted records are judged but not indexed": {
			log: []rec{{Key: a}, {Key: b}, {Key: a}}, from: 2, maxKeys: 1, end: 3,
			want: []compaction.Verdict{remove, keep, keep},
		},
		"only the latest tombstone stays": {
			log: []rec{{Key: a}, {Key: a, Tombstone: true}, {Key: a, Tombstone: true}}, maxKeys: 9, end: 3,
			want: []compaction.Verdict{remove, remove, compaction.Tombstone},
		},
		"an empty key is a key and a null key is not": {
			log: []rec{{}, {Key: []byte{}}, {Tombstone: true}, {Key: []byte{}}}, maxKeys: 9, end: 4,
			want: []compaction.Verdict{compaction.Keyless, remove, compaction.Keyless, keep},
		},
		"a full index ends the pass at the next new key": {
			log: []rec{{Key: a}, {Key: b}, {Key: a}, {Key: c, Tombstone: true}, {Key: b}}, maxKeys: 2, end: 3,
			want: []compaction.Verdict{remove, keep, keep, keep, keep},
		},
		"an aborted record supersedes nothing": {
			log: []rec{{Key: a}, {Key: a, Tombstone: true, Outcome: compaction.Aborted}}, maxKeys: 9, end: 2,
			want: []compaction.Verdict{keep, remove},
		},
		"an undecided record ends the pass": {
			log: []rec{{Key: a}, {Key: a, Outcome: compaction.Undecided}, {Key: a}}, maxKeys: 9, end: 1,
			want: []compaction.Verdict{keep, keep, keep},
		},
	} {
		t.Run(name, func(t *testing.T) {
			table := compaction.NewKeyTable(test.from, int64(len(test.log)), test.maxKeys)
			for i := range test.log {
				test.log[i].Offset = int64(i)
				require.Equal(t, int64(i) < test.end, table.Index(test.log[i]), "offset %d", i)
			}
			require.Equal(t, test.end, table.End())
			require.LessOrEqual(t, table.Keys(), test.maxKeys)
			for i, r := range test.log {
				require.Equal(t, test.want[i], table.Judge(r), "offset %d", i)
			}
		})
	}
}

func TestPlan(t *testing.T) {
	segments := slices.Values([]compaction.Segment{
		{Next: 10, Size: 100, Created: 0, MaxTime: 990},
		{Next: 20, Size: 100, Created: 100, MaxTime: 200},
		{Next: 30, Size: 200, Created: 800, MaxTime: 900},
	})
	for name, test := range map[string]struct {
		from, minLag, maxLag int64
		want                 compaction.Work
	}{
		"above the ratio":         {10, 0, math.MaxInt64, compaction.Work{Segments: 3, End: 30, DirtyRatio: 0.75, Due: true}},
		"at the ratio":            {20, 0, math.MaxInt64, compaction.Work{Segments: 3, End: 30, DirtyRatio: 0.5}},
		"past the maximum lag":    {20, 0, 199, compaction.Work{Segments: 3, End: 30, DirtyRatio: 0.5, Due: true}},
		"within the minimum lag":  {10, 101, math.MaxInt64, compaction.Work{Segments: 2, End: 20, DirtyRatio: 0.5}},
		"everything is compacted": {30, 0, 1, compaction.Work{Segments: 3, End: 30}},
	} {
		cfg := topicconfig.Config{MinCleanableRatio: 0.5, MinCompactionLagMs: test.minLag, MaxCompactionLagMs: test.maxLag}
		require.Equal(t, test.want, compaction.Plan(cfg, 1000, test.from, segments), name)
	}
}

func TestDeleteHorizonDoesNotOverflow(t *testing.T) {
	require.EqualValues(t, 1005, compaction.DeleteHorizon(&topicconfig.Config{DeleteRetentionMs: 5}, 1000))
	require.EqualValues(t, math.MaxInt64, compaction.DeleteHorizon(&topicconfig.Config{DeleteRetentionMs: math.MaxInt64}, 1000))
}

func TestThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, throttle := time.Now(), compaction.NewThrottle(1000)
		for range 3000 {
			require.NoError(t, throttle.Spend(t.Context(), 1))
		}
		require.InDelta(t, 3, time.Since(began).Seconds(), 0.02)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, throttle.Spend(ctx, 1<<30), context.DeadlineExceeded)
	})
}
