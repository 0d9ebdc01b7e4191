package gaps

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// gaps against a set of offsets.
func TestGaps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		var g Set
		in := map[int64]bool{}
		for range rapid.IntRange(0, 30).Draw(rt, "adds") {
			first := rapid.Int64Range(0, 60).Draw(rt, "first")
			next := first + rapid.Int64Range(1, 5).Draw(rt, "length")
			news := false
			for o := first; o < next; o++ {
				news = news || !in[o]
				in[o] = true
			}
			require.Equal(rt, news, g.AddMissing(Range{message.Position(first), message.Position(next)}))
		}
		require.True(rt, slices.IsSortedFunc(g.missing, func(a, b Range) int { return int(a.First - b.First) }))
		at := rapid.Int64Range(0, 70).Draw(rt, "at")
		readable, until := g.After(message.Position(at))
		for in[at] {
			at++
		}
		require.EqualValues(rt, at, readable)
		for at < 70 && !in[at] {
			at++
		}
		if at < 70 {
			require.EqualValues(rt, at, until)
		} else {
			require.Greater(rt, until, message.Position(70))
		}
	})
}

// An offset is passed over when looks in a row, over some time, do not find it, however
// slow the consumer is; not when an answer leaves it out now and once more in an hour.
func TestMissingInARow(t *testing.T) {
	t.Parallel()
	second := func(s float64) time.Time { return time.UnixMilli(int64(s * 1000)) }
	for name, c := range map[string]struct {
		looks []float64 // s
		last  bool      // what the last look says; the others say no
	}{
		"for two seconds":            {[]float64{0, 1, 2}, true},
		"not for so long":            {[]float64{0, 0.5, 1.9}, false},
		"not so often":               {[]float64{0, 2}, false},
		"by a slow consumer":         {[]float64{0, 59, 118}, true},
		"an hour later":              {[]float64{0, 0.1, 3600}, false},
		"an hour later, in a row":    {[]float64{0, 0.1, 3600, 3600.1, 3600.2}, false},
		"an hour later, for so long": {[]float64{0, 0.1, 3600, 3601, 3602}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var g Set
			for i, at := range c.looks {
				require.Equal(t, c.last && i == len(c.looks)-1, g.Omitted(7, second(at)), "at %v", at)
			}
		})
	}
}

// What is kept of ranges is what they were, and no bytes panic.
func TestVoidsAreKept(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		var want []Range
		at := int64(0)
		for range rapid.IntRange(0, 20).Draw(rt, "ranges") {
			first := at + rapid.Int64Range(1, 1<<40).Draw(rt, "distance")
			at = first + rapid.Int64Range(1, 1000).Draw(rt, "length")
			want = append(want, Range{message.Position(first), message.Position(at)})
		}
		got, err := Decode(Encode(want))
		require.NoError(rt, err)
		require.Equal(rt, want, got)
		if got, err = Decode(rapid.SliceOf(rapid.Byte()).Draw(rt, "bytes")); err != nil {
			require.ErrorIs(rt, err, backend.ErrStorage)
		}
		for i, r := range got {
			require.Less(rt, r.First, r.Next)
			require.True(rt, r.First >= 0 && (i == 0 || r.First >= got[i-1].Next))
		}
	})
}
