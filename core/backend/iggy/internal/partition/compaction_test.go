package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// hiddenSet is the offsets that a test hides.
type hiddenSet map[int64]bool

func (h hiddenSet) NextVisible(offset int64) int64 {
	for h[offset] {
		offset++
	}
	return offset
}

// state returns the set as a cleaner.State. Offsets are below 128, so each varint is one byte.
func (h hiddenSet) state(t require.TestingT) *cleaner.State {
	b := []byte{1, 0, 0, 0, 0}
	for offset, previous := int64(0), int64(0); offset < 128; offset++ {
		if next := h.NextVisible(offset); next > offset {
			b = append(b, byte(offset-previous), byte(next-offset))
			offset, previous = next, next
		}
	}
	state, err := cleaner.Decode(b)
	require.NoError(t, err)
	return state
}

// A consumer gets exactly the records that are not hidden, from the cache or from polls.
func TestReadsSkipHiddenOffsets(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		f := newReaderFakes(t, 1, soleReader)
		const batches, size = 10, 4
		for range batches {
			f.produce(0, recordtest.Values(numbers(size)...), 1)
		}
		hidden := hiddenSet{}
		for _, offset := range rapid.SliceOfN(rapid.Int64Range(0, batches*size-1), 0, 80).Draw(rt, "hidden") {
			hidden[offset] = true
		}
		f.part(0).hidden.Compaction.Store(hidden.state(rt))
		from := rapid.Int64Range(0, batches*size).Draw(rt, "from")
		var want []int64
		for offset := hidden.NextVisible(from); offset < batches*size; offset = hidden.NextVisible(offset + 1) {
			want = append(want, offset)
		}
		require.Equal(rt, want, offsets(f.consume(0, from, rapid.IntRange(1, 2000).Draw(rt, "bytes"))))
		found, err := f.FindTime(t.Context(), f.id(0), 0)
		require.NoError(rt, err)
		if first := hidden.NextVisible(0); first < batches*size {
			require.Equal(rt, first, found.Offset)
		}
		f.part(0).hidden.Compaction.Store(nil)
		require.Len(rt, f.consume(0, 0, manyBytes), batches*size)
	})
}
