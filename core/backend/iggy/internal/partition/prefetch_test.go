package partition

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/reader"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// offsetPolls returns the offsets that were polled from since the last call.
func (f *readerFakes) offsetPolls() (from []uint64) {
	for _, a := range f.records.polls() {
		if a.from.Kind == iggcon.POLLING_OFFSET && a.count > 0 {
			from = append(from, a.from.Value)
		}
	}
	return from
}

// Who follows a read finds the next poll made.
func TestPollsAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 1, soleReader)
		var ms []message.Message
		for range 100 {
			ms = append(ms, native(strings.Repeat("x", 900), 0))
		}
		f.records.add(0, 1, ms...)
		const each = 9000 // bytes: nine records
		next := int64(0)
		read := func() {
			got, _ := f.read(0, next, each)
			require.NotEmpty(t, got)
			require.Equal(t, next, got[0].Offset)
			next = got[len(got)-1].Offset + 1
		}
		read()
		synctest.Wait()
		require.NotContains(t, f.offsetPolls(), uint64(next), "one read is not a row")
		for next < 80 {
			read()
			synctest.Wait()
			require.True(t, f.part(0).cache.Has(batchcache.View{}, next))
		}
		require.Len(t, f.consume(0, next, manyBytes), int(100-next))
	})
}

// A few cached records in the middle of a range are not worth a second poll, but many are.
func TestPollPassesOverAShortCachedRun(t *testing.T) {
	t.Parallel()
	for cachedBytes, polls := range map[int]int{9_000: 1, 300_000: 2} {
		synctest.Test(t, func(t *testing.T) {
			f := newReaderFakes(t, 1, soleReader)
			f.records.add(0, 1, natives(slices.Repeat([]string{strings.Repeat("x", 900)}, 500)...)...)
			f.read(0, 20, cachedBytes)
			synctest.Wait()
			f.offsetPolls()
			got, _ := f.read(0, 0, 1<<20)
			require.Len(t, got, 500)
			require.Len(t, f.offsetPolls(), polls, "with %d cached bytes", cachedBytes)
		})
	}
}

// Without a budget nothing is kept, and so nothing is polled ahead.
func TestNoPollsAheadWithoutCache(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1, soleReader, noCache)
	f.records.add(0, 1, natives(numbers(1000)...)...)
	next := int64(0)
	for range 5 {
		got, _ := f.read(0, next, 1000)
		next = got[len(got)-1].Offset + 1
	}
	require.False(t, f.part(0).loading())
}

// A poll ahead that fails, or finds nothing, harms nobody.
func TestPollAheadThatFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 1, soleReader)
		f.records.add(0, 1, natives(numbers(100)...)...)
		got, _ := f.read(0, 0, 500)
		f.records.next(func() { f.records.fail(backend.ErrUnavailable) })
		got, _ = f.read(0, int64(len(got)), 500)
		require.NotEmpty(t, got)
		synctest.Wait()
		require.False(t, f.part(0).loading())
		f.records.fail(nil)
		f.records.change(0, func(l *fakeLog) { l.torn[70] = true })
		require.Len(t, f.consume(0, 0, 500), 99)
	})
}

func TestPollsFillTheBatches(t *testing.T) {
	t.Parallel()
	p := newReaderFakes(t, 1, soleReader).part(0)
	p.bounds.Sizes.Raise(200)
	require.Equal(t, 500, p.CountFor(100_000, bounds.PastEnd), "nothing is known about batches")
	p.bounds.Sizes.SampleBatched(message.Batched{Records: 10, Bytes: 1000})
	require.Equal(t, 1000, p.CountFor(100_000, bounds.PastEnd))
	require.Equal(t, 7, p.CountFor(100_000, 7))
	p.bounds.Sizes.Raise(1 << 20)
	require.Equal(t, reader.FillBytes>>20, p.CountFor(100_000, bounds.PastEnd), "large messages that compress well")
	require.Equal(t, 50, p.CountFor(50<<20, bounds.PastEnd))
}

// pollsOfReaders reads partitions in turn, as one consumer does, until each has reached its
// end. It returns the number of polls, and of the messages that they asked for.
func (f *readerFakes) pollsOfReaders(t *testing.T, partitions, messages, maxBytes int) (polls, polled int) {
	for i := range partitions {
		f.records.add(uint32(i), 1, slices.Repeat([]message.Message{native(strings.Repeat("x", 10_000), 0)}, messages)...)
		f.bounds(int32(i))
	}
	f.records.polls()
	next := make([]int64, partitions)
	for slices.Min(next) < int64(messages) {
		for i := range next {
			got, _ := f.read(int32(i), next[i], maxBytes)
			for _, r := range got {
				require.Equal(t, next[i], r.Offset)
				next[i]++
			}
			synctest.Wait() // for the prefetch
		}
	}
	for _, a := range f.records.polls() {
		polls, polled = polls+1, polled+int(a.count)
	}
	return polls, polled
}

// A server that wastes work on small polls gets large ones.
func TestOnePrefetchServesSeveralReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 1, soleReader, capable(func(c *driver.Capabilities) { c.PollBytes = 1 << 20 }))
		polls, polled := f.pollsOfReaders(t, 1, 500, 100_000)
		require.Less(t, polls, 10)
		require.Less(t, polled, 520)
	})
}

// Readers of many partitions must not evict each other's messages, which would be polled again.
func TestPrefetchesFitTheCache(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const partitions, messages = 30, 200
		f := newReaderFakes(t, partitions, soleReader, func(f *fakes) { f.cfg.CacheBytes = reader.MinPrefetchBudget })
		_, polled := f.pollsOfReaders(t, partitions, messages, 500_000)
		require.Less(t, polled, partitions*messages*11/10)
	})
}
