package partition

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// newTailed returns a partition that a reader has found empty.
func newTailed(t *testing.T, prepare ...func(*fakes)) (*readerFakes, *Partition) {
	f := newReaderFakes(t, 1, append(prepare, soleReader)...)
	f.read(0, 0, manyBytes)
	return f, f.part(0)
}

// cacheShared caches a batch as another reader's poll does.
func cacheShared(t *testing.T, p *Partition, base int64, values ...string) {
	batch := recordtest.Values(values...).Batch(t)
	batch.SetBaseOffset(base)
	p.cache.AddRebuilt(batchcache.View{}, p.cache.Invalidations(), []batchcache.Batch{{Batch: batch}})
}

func TestSharedBatchRepeatsNoOffsetOfARead(t *testing.T) {
	t.Parallel()
	f, p := newTailed(t)
	f.produce(0, recordtest.Values("a", "b"), 1)
	p.cache.Clear()
	f.produce(0, recordtest.Values("c", "d"), 1)
	f.records.next(func() { // the read polls the first two
		p.cache.Clear()
		cacheShared(t, p, 0, "a", "b", "c", "d")
	})
	require.Equal(t, []int64{0, 1}, offsets(first(f.read(0, 0, manyBytes))))
	require.Equal(t, []int64{0, 1, 2, 3}, offsets(first(f.read(0, 2, manyBytes))))
}

func first(records []backendtest.Record, _ backend.Bounds) []backendtest.Record { return records }

func TestSharedBatchStaysWithinTheBoundsOfARead(t *testing.T) {
	t.Parallel()
	f, p := newTailed(t)
	f.produce(0, recordtest.Values("a"), 1)
	p.cache.Clear()
	f.produce(0, recordtest.Values("b"), 1)
	f.records.next(func() {
		f.produce(0, recordtest.Values("c"), 1)
		p.cache.Clear()
		cacheShared(t, p, 1, "b", "c")
	})
	records, bounds := f.read(0, 0, manyBytes)
	require.Equal(t, []int64{0, 1, 2}, offsets(records))
	require.EqualValues(t, 3, bounds.End)
}

func TestSharedBatchOfADeletedTopicIsNotKept(t *testing.T) {
	t.Parallel()
	f, p := newTailed(t)
	f.records.add(0, 1, natives("of a", "new topic")...)
	require.NoError(t, p.log.PollEnd(t.Context()))
	f.records.next(func() { require.NoError(t, f.DeleteTopic(t.Context(), f.topic.ID)) })
	_, _, err := f.Read(t.Context(), backend.Read{Partition: p.ID, MaxBytes: manyBytes})
	require.ErrorIs(t, err, backend.ErrUnknownTopic)
	require.Zero(t, p.cache.Len())
}

func TestReadersPollTogetherWhatIsNotShared(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _ := newTailed(t, func(f *fakes) { f.cfg.CacheBytes = 1 })
		f.produce(0, recordtest.Values("a"), 1)
		f.read(0, 0, manyBytes) // samples the sizes
		f.records.polls()

		answer := make(chan struct{})
		var hold func()
		hold = func() { f.records.next(hold); <-answer }
		f.records.next(hold)
		var readers sync.WaitGroup
		defer readers.Wait()
		defer close(answer)
		for range 3 {
			readers.Go(func() { f.read(0, 0, manyBytes) })
		}
		synctest.Wait()
		require.Len(t, f.records.polls(), 1)
		answer <- struct{}{}
		synctest.Wait()
		require.Len(t, f.records.polls(), 2)
	})
}
