package cleaner

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// storedV1 is a state as the first version wrote it. It must stay readable.
var storedV1 = []byte{1, 2, 20, 3, 1, 20, 0xe8, 0x07, 2, 3, 1, 10}

func TestStoredFormat(t *testing.T) {
	b := newBuilder(nil, 2)
	b.hide(0, 5)
	b.hide(6, 16)
	s, err := b.finish(header{clean: 20, kept: 3, horizons: horizons{{before: 20, at: 1000}}})
	require.NoError(t, err)
	require.Equal(t, storedV1, s.Bytes())

	require.EqualValues(t, 2, s.LogStart(0, 5), "only hidden records were deleted")
	require.EqualValues(t, 6, s.LogStart(0, 6), "a visible record was deleted")
	require.EqualValues(t, 7, s.LogStart(7, 16))

	require.EqualValues(t, 11, s.Hidden(0, 4))
	require.EqualValues(t, 13, s.Hidden(17, 4))

	_, err = Decode([]byte{2})
	require.ErrorIs(t, err, format.ErrNewer)
	for _, corrupt := range [][]byte{nil, {0}, storedV1[:7], storedV1[:9], {1, 0, 0, 0, 99}, {1, 0, 0, 0, 0, 1, 0}} {
		_, err = Decode(corrupt)
		require.ErrorIs(t, err, ErrCorrupt, "%v", corrupt)
	}
}

func TestStateAgreesWithBitmap(t *testing.T) {
	const size, maxHidden = 3000, 3
	random := rand.New(rand.NewPCG(1, 2))
	var (
		s      *State
		hidden [size + 1]bool
	)
	for range 4 {
		b := newBuilder(s, 0)
		for offset := range int64(size) {
			if random.IntN(4) == 0 {
				b.hide(offset, offset+1)
				hidden[offset] = true
			}
		}
		var err error
		s, err = b.finish(header{})
		require.NoError(t, err)

		// Going backwards: the next visible offset, and the next range that ends a span.
		count, visible, long := int64(0), int64(size), int64(size)
		for offset := int64(size - 1); offset >= 0; offset-- {
			if !hidden[offset] {
				if visible-offset-1 > maxHidden || visible == size {
					long = offset + 1
				}
				visible = offset
			} else {
				count++
			}
			require.Equal(t, visible, s.NextVisible(offset))
			require.Equal(t, count, s.Count(offset))
			first, next := s.Span(offset, size, maxHidden)
			require.Equal(t, [2]int64{visible, long}, [2]int64{first, next}, "from %d", offset)
		}
	}
}

func TestHorizonsAreBoundedAndNeverEarly(t *testing.T) {
	var h horizons
	for i := range int64(100) {
		h = h.add(horizon{before: i + 1, at: i * i})
	}
	require.Len(t, h, maxHorizons)
	for i := range int64(100) {
		before, _ := h.expire(i*i - 1)
		require.LessOrEqual(t, before, i)
	}
	before, rest := h.expire(99 * 99)
	require.EqualValues(t, 100, before)
	require.Empty(t, rest)
}

func FuzzDecode(f *testing.F) {
	f.Add(storedV1, int64(3))
	f.Fuzz(func(t *testing.T, b []byte, from int64) {
		s, err := Decode(b)
		if err != nil || from < 0 {
			return
		}
		next := s.NextVisible(from)
		require.GreaterOrEqual(t, next, from)
		require.Equal(t, next-from, s.Count(from)-s.Count(next))
	})
}
