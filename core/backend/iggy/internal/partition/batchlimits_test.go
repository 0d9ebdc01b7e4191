package partition

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/reclaim"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// The poll for the first fence shows both positions, but not the offset at the end.
func TestStaleCheckpointIsNotTheHighWatermark(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a", "b")))
		f.again()
		require.Equal(t, storedAt(2), f.append(0, recordtest.Values("c", "d")))
		f.kill()
		_, b, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), MaxBytes: manyBytes})
		require.NoError(t, err)
		require.Equal(t, backend.Bounds{End: 4}, b)
	}, withFences)
}

const largeValue = 512 << 10

// appendLarge appends batches of one large record, which fill three safe responses.
func (f *txnFakes) appendLarge() {
	f.Helper()
	for range 3 * bounds.SafePollBytes / largeValue {
		require.NoError(f, f.append(0, recordtest.Values(strings.Repeat("x", largeValue))).Err)
	}
}

// requireSafePolls checks the responses to the polls since the last call of polls.
func (f *txnFakes) requireSafePolls() {
	f.Helper()
	for _, asked := range f.records.polls() {
		var size int64
		for at := asked.from.Value; at < uint64(f.length()) && at < asked.from.Value+uint64(asked.count); at++ {
			size += message.Size(new(f.message(int64(at))))
		}
		require.Less(f, size, int64(3*bounds.SafePollBytes/2), "%+v", asked)
	}
}

// A reader converts its bytes to offsets, and the format converts them back. Any send or poll in
// between can change the size of an offset.
func TestPollIsSafeAfterOffsetsHaveGrown(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		p := f.part(0)
		f.appendLarge()
		_, _, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), MaxBytes: 1, AtLeastOne: true})
		require.NoError(t, err)
		f.mark(1, true)
		count := p.CountFor(1<<20, bounds.PastEnd)
		require.NoError(t, f.append(0, recordtest.Values(strings.Repeat("x", largeValue))).Err)
		f.records.polls()
		response, _, err := p.format.Fetch(t.Context(), 0, p.CachedBounds().End, count)
		require.NoError(t, err)
		require.NotEmpty(t, response.Messages)
		f.requireSafePolls()
	}, noCache)
}

// A search crosses native messages with polls of growing counts.
func TestSearchesAcrossNativeMessagesAreSafe(t *testing.T) {
	t.Parallel()
	t.Run("large batches follow", func(t *testing.T) {
		batchTest(t, func(t *testing.T, f *txnFakes) {
			f.writes.write(0, natives(numbers(300)...))
			f.appendLarge()
			f.again()
			f.bounds(0)
			f.records.polls()
			found, err := f.part(0).format.Locate(t.Context(), 1)
			require.NoError(t, err)
			require.EqualValues(t, 301, found.Position)
			f.requireSafePolls()
		}, noCache)
	})
	t.Run("they are large", func(t *testing.T) {
		batchTest(t, func(t *testing.T, f *txnFakes) {
			for range 128 {
				f.writes.write(0, natives(strings.Repeat("x", largeValue/2)))
			}
			require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a")))
			f.records.polls()
			offset, err := f.part(0).format.OffsetAt(t.Context(), 1)
			require.NoError(t, err)
			require.Zero(t, offset)
			f.requireSafePolls()
		}, noCache)
	})
}

// imitate appends a native message that counts as a batch of one record at an offset.
func (f *txnFakes) imitate(offset int64) {
	f.Helper()
	m, err := message.WrapBatch(recordtest.Values("imitation").Bytes(), false)
	require.NoError(f, err)
	message.PlaceBatch(&m, message.Mark{Position: message.Position(f.length()), Offset: offset}, &record.Batch{})
	f.writes.write(0, []message.Message{m})
}

// Any native client can write a batch with any offset. The gateway must not then acknowledge
// records whose offsets overflow, because those do not count.
func TestImitatedBatchWithTheLastOffsets(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a")))
		f.imitate(math.MaxInt64 - 3)
		f.kill()
		require.ErrorIs(t, f.append(0, recordtest.Values("x", "y", "z")).Err, backend.ErrStorage)
		require.Equal(t, storedAt(math.MaxInt64-2), f.append(0, recordtest.Values("x", "y")))
		require.Equal(t, "9223372036854775805=x 9223372036854775806=y", f.consumed(math.MaxInt64-2))
	}, noCache)
}

// A kill loses the count of the native messages since the checkpoint, and the search for the end
// stops at the last batch.
func TestCleanerKeepsUncountedNativeMessages(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]int{"first": 0, "between batches": 1} {
		t.Run(name, func(t *testing.T) {
			batchTest(t, func(t *testing.T, f *txnFakes) {
				for i := range 3 {
					if i == before {
						f.writes.write(0, natives("native"))
					}
					require.NoError(t, f.append(0, recordtest.Values("a", "b")).Err)
				}
				f.kill()
				require.Equal(t, "0=a 1=b 2=a 3=b 4=a 5=b", f.consumed(0))
				_, err := f.part(0).format.Locate(t.Context(), 1) // it remembers the first batch's position
				require.NoError(t, err)
				log := f.part(0).ForCleaner()
				require.NoError(t, log.Scan(t.Context(), 0, 6, func(cleaner.Record) bool { return true }))
				require.EqualValues(t, 1, f.part(0).bounds.NativeMessages())
				require.ErrorIs(t, f.part(0).segments.Delete(t.Context(), cleaner.Sample{Count: 1}, nil), reclaim.ErrNativeMessages)
			})
		})
	}
}
