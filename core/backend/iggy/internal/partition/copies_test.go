package partition

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// large returns a batch of about 100 KB.
func large(letter string) recordtest.Batch {
	return recordtest.Values(slices.Repeat([]string{strings.Repeat(letter, 10_000)}, 10)...)
}

func smallCache(f *fakes) { f.cfg.CacheBytes = 250_000 } // for two large batches

// lent returns the bytes that Lend has for a read, or nil. They must be those of Read.
func (f *readerFakes) lent(offset int64, maxBytes int) []byte {
	f.Helper()
	f.bounds(0)
	batches, ok := f.part(0).Lend(offset, maxBytes)
	if !ok {
		return nil
	}
	defer batches.Close()
	want, bounds, err := f.Read(f.Context(), backend.Read{Partition: f.id(0), Offset: offset, MaxBytes: maxBytes})
	require.NoError(f, err)
	require.Equal(f, want, slices.Concat(batches.Memory...))
	require.Equal(f, len(want), batches.Size())
	require.Equal(f, bounds, batches.Bounds)
	return want
}

func TestProducedBatchesAreLent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1, soleReader)
		f.again()
		require.Positive(t, f.env.Epochs.Of(f.topic.ID), "the batches need an epoch")
		for _, letter := range []string{"a", "b", "c"} {
			require.NoError(t, f.append(0, large(letter)).Err)
		}
		require.Len(t, f.lent(0, manyBytes), 3*len(large("a").Bytes()))
		require.Len(t, f.lent(15, 150_000), len(large("b").Bytes()))
		require.Nil(t, f.lent(0, 1000), "the first batch is above the limit")
		require.Nil(t, f.lent(30, manyBytes), "the end")

		_, err := f.DeleteRecords(t.Context(), f.id(0), 5)
		require.NoError(t, err)
		require.Nil(t, f.lent(0, manyBytes), "out of range")

		for range 100 {
			require.NoError(t, f.append(0, recordtest.Values("small")).Err)
		}
		require.Nil(t, f.lent(30, manyBytes), "a copy is cheaper")
	})
}

func TestRebuiltBatchesAreLent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1, soleReader)
		f.again()
		f.records.add(0, 1, events(200)...)
		require.NoError(t, f.part(0).log.PollEnd(t.Context()))
		f.part(0).hidden.Gaps.Discard(0, gaps.Range{First: 190, Next: 191})
		require.Nil(t, f.lent(0, manyBytes), "not cached")
		f.consume(0, 0, manyBytes)
		require.NotNil(t, f.lent(0, 150_000))
		require.Nil(t, f.lent(0, manyBytes), "a batch has a gap")
	})
}

func TestLoanOutlastsEviction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1, soleReader, smallCache)
		require.NoError(t, f.append(0, large("a")).Err)
		want := f.lent(0, manyBytes)
		batches, ok := f.part(0).Lend(0, manyBytes)
		require.True(t, ok)
		defer batches.Close()
		for range 10 {
			require.NoError(t, f.append(0, large("b")).Err)
		}
		require.Nil(t, f.lent(0, manyBytes), "evicted")
		require.Equal(t, want, slices.Concat(batches.Memory...))
	})
}

// A batch is copied for the cache only if that takes nothing from others, or a reader is expected.
func TestUnreadPartitionEvictsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 2, soleReader, smallCache)
		produce := func(index int32, n int) (cached [2]int) {
			for range n {
				require.NoError(t, f.append(index, large("x")).Err)
			}
			return [2]int{f.part(0).cache.Len(), f.part(1).cache.Len()}
		}
		require.Equal(t, [2]int{2, 0}, produce(0, 2), "free memory")
		require.Equal(t, [2]int{2, 0}, produce(1, 3))

		_, stop := f.Watch([]backend.Partition{f.id(1)})
		require.Equal(t, [2]int{1, 1}, produce(1, 1), "a consumer waits")
		stop()

		time.Sleep(time.Minute)
		require.Equal(t, [2]int{2, 0}, produce(0, 3), "nobody has read the old ones")

		got := f.consume(1, 0, manyBytes)
		require.Len(t, got, 40)
		require.Equal(t, strings.Repeat("x", 10_000), string(got[0].Value))
		produce(1, 1)
		f.records.polls()
		require.Len(t, f.consume(1, 40, manyBytes), 10)
		require.Zero(t, f.polledMessages(), "it has had a reader")
	})
}

func TestRecordWithoutATimestampReadsTheSameFromTheCache(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1, soleReader)
	batch := recordtest.New(recordtest.Record{Value: []byte("a")}, recordtest.Record{Value: []byte("b"), Timestamp: -1})
	require.NoError(t, f.append(0, batch).Err)
	warm := f.consume(0, 0, manyBytes)
	f.part(0).cache.Clear()
	require.Equal(t, f.consume(0, 0, manyBytes), warm)
}

func TestLogAppendTimeOfABatchThatIsNotCached(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1, soleReader, noCache)
	f.topic = f.Create("stamped", 1, "message.timestamp.type", "LogAppendTime")
	stored := f.append(0, large("a"))
	require.NoError(t, stored.Err)
	require.Positive(t, stored.AppendTime)
	got := f.consume(0, 0, manyBytes)
	require.Len(t, got, 10)
	for _, r := range got {
		require.Equal(t, stored.AppendTime, r.Timestamp)
	}
}
