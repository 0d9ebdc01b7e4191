package partition

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// gapWidth takes 40 polls to cross in chunks of bounds.ScanMessages.
const gapWidth = 40 * bounds.ScanMessages

var sparse = capable(func(c *driver.Capabilities) { *c = driver.Capabilities{SparseOffsets: true} })

// newSparseLog has a producer's batch at 0, a wide gap, and a native message after it.
func newSparseLog(t *testing.T) *readerFakes {
	f := newReaderFakes(t, 1, soleReader, noCache, sparse)
	now := uint64(time.Now().UnixMicro())
	f.records.add(0, now, toMessages(t, by(7, 0, "a", "b").Batch(t))...)
	f.records.change(0, func(l *fakeLog) { l.last += gapWidth })
	f.records.add(0, now, native("after", 1000))
	return f
}

// An unassigned gap is crossed at once and in few polls, and is not reported as a loss.
func TestWideGap(t *testing.T) {
	t.Parallel()
	for name, use := range map[string]func(*testing.T, *readerFakes){
		"read": func(t *testing.T, f *readerFakes) {
			require.Equal(t, []int64{2 + gapWidth}, offsets(f.consume(0, 2, manyBytes)))
			require.Equal(t, []int64{0, 1, 2 + gapWidth}, offsets(f.consume(0, 0, manyBytes)))
		},
		"producers": func(t *testing.T, f *readerFakes) {
			producers, err := f.DescribeProducers(t.Context(), f.id(0))
			require.NoError(t, err)
			require.Len(t, producers, 1)
			require.EqualValues(t, 1, producers[0].LastSequence)
		},
		"largest timestamp": func(t *testing.T, f *readerFakes) {
			found, err := f.FindMaxTime(t.Context(), f.id(0))
			require.NoError(t, err)
			require.Zero(t, found.Offset, "the record after the gap is older")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newSparseLog(t)
				use(t, f)
				require.Less(t, len(f.records.polls()), 45)
				require.Zero(t, f.Logs.Skipped())
				require.Empty(t, messages(f.Logged, zapcore.ErrorLevel))
			})
		})
	}
}

// A node that lags behind does not make a log count as truncated.
func TestStaleReadIsNoTruncation(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1, withoutFences, func(f *fakes) { f.cfg.AcceptTruncation = true }, capable(func(c *driver.Capabilities) { c.StaleReads = true }))
	f.records.add(0, 1, natives(numbers(10)...)...)
	f.bounds(0)
	f.records.change(0, func(l *fakeLog) { l.last = 4 })
	_, err := f.part(0).log.RefreshEnd(t.Context())
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.Equal(t, backend.Bounds{End: 10}, f.part(0).CachedBounds())
}

// A poll counts messages, so an unknown gap takes it past the offsets that it was meant for.
func TestPrefetchAcrossGapOmitsDiscardedRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newReaderFakes(t, 1, soleReader, sparse)
		f.produce(0, recordtest.Values("cached"), 1)
		f.produce(0, recordtest.Values("cached"), 1)
		f.records.add(0, 1, natives("a", "b")...)
		f.records.change(0, func(l *fakeLog) { l.last += 6 })
		f.records.add(0, 2, natives("first copy", "second copy")...)
		p := f.part(0)
		p.hidden.Gaps.Discard(0, gaps.Range{First: 10, Next: 11})
		p.assumeSize(10)
		p.expire()
		f.read(0, 1, 100)
		synctest.Wait()
		require.True(t, p.cache.Has(batchcache.View{}, 2))
		require.Equal(t, []int64{0, 1, 2, 3, 11}, offsets(f.consume(0, 0, manyBytes)))
	})
}
