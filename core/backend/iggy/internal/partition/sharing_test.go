package partition

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func compressing(f *fakes) { f.cfg.Codec = record.Snappy }

// events returns n messages of about 1 KB that compress.
func events(n int) []message.Message {
	values := make([]string, n)
	for i := range values {
		values[i] = strings.Repeat(fmt.Sprintf("event %9d,", i), 60)
	}
	return natives(values...)
}

// polledMessages returns how many messages were polled by offset since the last call. Each of them
// is rebuilt and compressed once.
func (f *readerFakes) polledMessages() (n int) {
	for _, a := range f.records.polls() {
		if a.from.Kind == iggcon.POLLING_OFFSET && a.from.Value < math.MaxInt64 {
			n += int(a.count)
		}
	}
	return n
}

// Groups with different limits and speeds, as a share group has, read a log that is not cached.
func TestTenGroupsShareOneRebuild(t *testing.T) {
	t.Parallel()
	for _, codec := range []record.Codec{record.None, record.Snappy} {
		synctest.Test(t, func(t *testing.T) {
			const n = 3000
			f := newReaderFakes(t, 1, soleReader, func(f *fakes) { f.cfg.Codec = codec })
			f.records.add(0, 1, events(n)...)
			f.bounds(0)
			f.records.polls()
			var groups sync.WaitGroup
			var got [10][]int64
			for i := range got {
				groups.Go(func() {
					time.Sleep(time.Duration(i/4) * time.Millisecond)
					got[i] = offsets(f.consume(0, 0, 20_000<<(i%7)))
				})
			}
			groups.Wait()
			for _, offsets := range got {
				require.Len(t, offsets, n)
				require.IsIncreasing(t, offsets)
			}
			require.Equal(t, n, f.polledMessages())
		})
	}
}

// The log is much larger than the cache, and the groups stay near each other.
func TestSharingStaysWithinTheBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const n = 3000
		f := newReaderFakes(t, 1, soleReader, func(f *fakes) { f.cfg.CacheBytes = 500_000 })
		f.records.add(0, 1, events(n)...)
		f.bounds(0)
		f.records.polls()
		for next := make([]int64, 10); slices.Min(next) < n; {
			i := slices.Index(next, slices.Min(next))
			got, _ := f.read(0, next[i], 100_000)
			next[i] = got[len(got)-1].Offset + 1
			require.LessOrEqual(t, f.env.Cache.Bytes(), f.cfg.CacheBytes)
		}
		require.Equal(t, n, f.polledMessages())
	})
}

func TestLaggingGroupDoesNotEvictTheTail(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const backlog, each = 3000, 50
		f := newReaderFakes(t, 1, soleReader, func(f *fakes) { f.cfg.CacheBytes = 500_000 })
		f.records.add(0, 1, events(backlog)...)
		f.read(0, f.bounds(0).End, manyBytes)
		f.produce(0, recordtest.Values(slices.Repeat([]string{strings.Repeat("p", 1000)}, each)...), 1)
		f.read(0, backlog+each, manyBytes)
		f.records.add(0, 1, events(each)...)
		require.NoError(t, f.part(0).log.PollEnd(t.Context()))
		f.records.polls()
		require.Len(t, f.consume(0, backlog, manyBytes), 2*each)
		require.Equal(t, each, f.polledMessages(), "the first group polls the native messages")

		for at := int64(0); at < backlog; {
			got, _ := f.read(0, at, 50_000)
			at = got[len(got)-1].Offset + 1
		}
		f.records.polls()
		for range 9 {
			require.Len(t, f.consume(0, backlog, manyBytes), 2*each)
		}
		require.Zero(t, f.polledMessages())
	})
}

func TestDiscardedRecordsLeaveTheCache(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 1, soleReader)
	f.records.add(0, 1, natives("a", "b", "c")...)
	require.Equal(t, []int64{0, 1, 2}, offsets(f.consume(0, 0, manyBytes)))
	require.NoError(t, f.part(0).sender().Discard(t.Context(), gaps.Range{First: 1, Next: 2}))
	require.Equal(t, []int64{0, 2}, offsets(f.consume(0, 0, manyBytes)))
}

// The log line for an unreadable message stops a rebuild in the middle.
func TestCompressionRunsOnAllCoresDuringTheNextPoll(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		var stopped atomic.Int32
		resume := make(chan struct{})
		f := newReaderFakes(t, 1, soleReader, compressing, func(f *fakes) {
			f.Logger = f.Logger.WithOptions(zap.Hooks(func(e zapcore.Entry) error {
				if strings.Contains(e.Message, "cannot be read") {
					stopped.Add(1)
					<-resume
				}
				return nil
			}))
		})
		f.produce(0, recordtest.Values("read before"), 1)
		messages := events(1500)
		messages[300].UserHeaders, messages[600].UserHeaders = []byte("not headers"), []byte("not headers")
		f.records.add(0, 1, messages...)
		f.part(0).expire()
		f.bounds(0)
		f.part(0).assumeSize(float64(message.Size(&messages[0])))
		f.records.polls()
		var consumer sync.WaitGroup
		defer consumer.Wait()
		defer close(resume)
		consumer.Go(func() { f.read(0, 1, manyBytes) })
		synctest.Wait()
		require.EqualValues(t, 2, stopped.Load())
		require.Len(t, f.offsetPolls(), 2)
	})
}

func TestGapAtTheEndOfACachedBatch(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1, soleReader, compressing)
	messages := events(11)
	messages[10].UserHeaders = []byte("not headers")
	f.records.add(0, 1, messages...)
	got, _ := f.read(0, 0, manyBytes)
	require.Len(t, got, 10)
	batches, _, err := f.Read(t.Context(), backend.Read{Partition: f.id(0), Offset: 10, MaxBytes: manyBytes})
	require.NoError(t, err)
	require.Equal(t, message.AppendGap(nil, 10, 10), batches)
}

func TestLaggingGroupDoesNotEvictANativeBurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const backlog, burst = 3000, 50
		f := newReaderFakes(t, 2, soleReader, func(f *fakes) { f.cfg.CacheBytes = 500_000 })
		f.records.add(1, 1, events(backlog)...)
		f.read(0, f.bounds(0).End, manyBytes)
		f.records.add(0, 1, events(burst)...)
		require.NoError(t, f.part(0).log.PollEnd(t.Context()))
		require.Len(t, f.consume(0, 0, 10_000), burst)
		require.Len(t, f.consume(1, 0, 50_000), backlog)
		f.records.polls()
		require.Len(t, f.consume(0, 0, manyBytes), burst)
		require.Zero(t, f.polledMessages())
	})
}

// They would evict the tails of other partitions, and be gone before that group gets there.
func TestProducedBatchesAreNotKeptForALaggingGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const backlog, budget = 3000, 500_000
		f := newReaderFakes(t, 1, soleReader, func(f *fakes) { f.cfg.CacheBytes = budget })
		f.records.add(0, 1, events(backlog)...)
		f.read(0, 0, 50_000)
		require.False(t, f.part(0).cache.Wants(budget))
		f.read(0, backlog-100, 50_000)
		require.True(t, f.part(0).cache.Wants(budget))
	})
}
