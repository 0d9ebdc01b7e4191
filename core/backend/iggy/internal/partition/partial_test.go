package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A gateway was killed between the two sends of a batch whose first message was torn:
// the rest of it is passed over once the batch comes again, and not for another batch
// with the same sequences.
func TestPartOfABatchIsDiscarded(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1, noCache)
	require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a")))
	f.records.add(0, f.writes.micros(), toMessages(t, by(1, 1, "b", "c", "d").Batch(t))[1:]...)
	f.again()
	require.Error(t, f.append(0, by(1, 1, "x", "y", "z")).Err)
	require.Equal(t, map[int64]string{0: "a", 1: "c", 2: "d"}, f.consumed(0))
	require.Empty(t, messages(f.Logged, zapcore.WarnLevel))

	want := map[int64]string{0: "a", 3: "b", 4: "c", 5: "d"}
	require.Equal(t, storedAt(3), f.append(0, by(1, 1, "b", "c", "d")))
	require.Len(t, messages(f.Logged, zapcore.WarnLevel), 1)
	var again []string
	for _, r := range f.consume(0, 3, manyBytes) {
		again = append(again, string(r.Value))
	}
	require.Equal(t, []string{"b", "c", "d"}, again, "who had read the part gets it again")
	for range 2 {
		require.Equal(t, want, f.consumed(0))
		require.Equal(t, twice(3), f.append(0, by(1, 1, "b", "c", "d")))
		f.again()
	}
	require.Equal(t, storedAt(6), f.append(0, by(1, 4, "e")))
	f.freed(0)
}

// A forgotten range would show its records again, even those of a key that was deleted since.
func TestDiscardedRangesStayHiddenBeyondTheLimit(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1, noCache)
	f.records.add(0, f.writes.micros(), natives(numbers(2*recovery.MaxDiscarded+2)...)...)
	var ranges []gaps.Range
	for i := range message.Position(recovery.MaxDiscarded + 1) {
		ranges = append(ranges, gaps.Range{First: 2 * i, Next: 2*i + 1})
	}
	require.NoError(t, f.part(0).sender().Discard(t.Context(), ranges...))
	f.again()
	consumed := f.consumed(0)
	require.Len(t, consumed, recovery.MaxDiscarded+1)
	require.NotContains(t, consumed, int64(0))

	// A producer cannot add another range.
	require.NoError(t, f.append(0, by(1, 0, "a")).Err)
	require.Error(t, f.append(0, by(1, 0, "a", "b")).Err)
	require.Equal(t, ranges, f.part(0).hidden.Gaps.Discarded())
	require.Equal(t, 1, f.Logged.FilterMessageSnippet("too many skipped ranges").Len())
}
