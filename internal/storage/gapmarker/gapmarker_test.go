package gapmarker_test

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
	"github.com/iggykafka/gateway/internal/test/fetchtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// batch spans the offsets from base to last, and has records at the given ones.
func batch(base, last int64, offsets ...int64) []byte {
	var b record.Builder
	b.Begin(nil, record.Start{BaseOffset: base})
	for _, offset := range offsets {
		b.Add(&record.Record{OffsetDelta: int32(offset - base)})
	}
	out := b.Finish(int32(last - base))
	parsed, _, _ := record.Parse(out)
	parsed.SetLeaderEpoch(3)
	return out
}

func TestForReplacesOnlyGaps(t *testing.T) {
	const offset, last = 5, 9
	for name, c := range map[string]struct {
		batches []byte
		gap     bool
	}{
		"nothing":                   {nil, false},
		"an empty batch":            {batch(5, last), true},
		"only earlier records":      {batch(2, last, 2, 4), true},
		"several":                   {slices.Concat(batch(4, 6, 4), batch(7, last)), true},
		"a record at the offset":    {batch(4, last, 4, 5), false},
		"a record after a gap":      {slices.Concat(batch(5, 8), batch(9, last, 9)), false},
		"an end before the offset":  {batch(2, 4), false},
		"a truncated batch follows": {slices.Concat(batch(5, last), batch(10, 10, 10)[:30]), false},
	} {
		marker, placeholder := gapmarker.For(t.Context(), 11, c.batches, offset), gapmarker.For(t.Context(), 10, c.batches, offset)
		if !c.gap {
			require.Nil(t, marker, name)
			require.Nil(t, placeholder, name)
			continue
		}
		b, rest, err := record.Parse(marker)
		require.NoError(t, err, name)
		require.Empty(t, rest, name)
		m, ok := b.Marker()
		require.True(t, ok && b.ValidCRC(), name)
		require.Equal(t, record.Marker{ProducerID: -1, ProducerEpoch: -1, Commit: true}, m, name)
		require.Equal(t, []int64{last, last, 3}, []int64{b.BaseOffset, b.LastOffset(), int64(b.LeaderEpoch)}, name)
		require.Equal(t, marker, gapmarker.Leading(slices.Concat(marker, record.Marker{ProducerID: 7}.Batch(0).Bytes)), name)

		b, _, err = record.Parse(placeholder)
		require.NoError(t, err, name)
		require.False(t, b.Control(), name)
		require.Equal(t, []int64{offset - 1, last, 3}, []int64{b.BaseOffset, b.LastOffset(), int64(b.LeaderEpoch)}, name)
	}
}

// A consumer without markers crosses a wide gap in several fetches, and gets no record.
func TestPlaceholdersCrossAWideGap(t *testing.T) {
	t.Parallel()
	const last = 3 << 31
	for _, at := range []int64{0, 1, 5} {
		for fetches := 0; at <= last; fetches++ {
			require.Less(t, fetches, 4)
			response := gapmarker.For(t.Context(), 10, batch(last, last), at)
			records, err := fetchtest.Records(response, at)
			require.NoError(t, err)
			require.Empty(t, records)
			b, rest, err := record.Parse(response)
			require.NoError(t, err)
			require.Empty(t, rest)
			at = b.LastOffset() + 1
		}
		require.EqualValues(t, last+1, at)
	}
}

func TestPlaceholderAtTheHighestOffsets(t *testing.T) {
	t.Parallel()
	b, rest, err := record.Parse(gapmarker.AppendPlaceholder(nil, math.MaxInt64-9, math.MaxInt64-1))
	require.NoError(t, err)
	require.Empty(t, rest)
	require.EqualValues(t, math.MaxInt64-1, b.LastOffset())
}
