package partition

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// firstPolls returns how often the first message of partition 1 has been polled since the last call.
func (c *consumer) firstPolls() (n int) {
	for _, records := range c.iggy.records {
		for _, a := range records.polls() {
			if a.from.Kind == iggcon.POLLING_FIRST && a.partition == 1 {
				n++
			}
		}
	}
	return n
}

func TestIdleTrafficDoesNotDependOnRecordSize(t *testing.T) {
	t.Parallel()
	for _, size := range []int{10_000, 1_000_000} {
		for _, watched := range []bool{true, false} {
			t.Run(fmt.Sprintf("%d bytes, watched %v", size, watched), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, large := newConsumer(t, 1, 3), strings.Repeat("x", size)
					c.writeNatively(1, large, large)
					c.run(30 * time.Second)
					if !watched {
						c.stop()
						time.Sleep(2 * bounds.Linger)
					}
					monitor := func() (backend.Bounds, error) {
						c.run(5 * time.Second)
						return c.Bounds(t.Context(), c.ids[1])
					}
					c.firstPolls()
					for range 24 {
						b, err := monitor()
						require.NoError(t, err)
						require.Equal(t, backend.Bounds{End: 2}, b)
					}
					require.LessOrEqual(t, size*c.firstPolls(), 20_000)

					_, records := c.part(1)
					records.change(1, func(l *fakeLog) { delete(l.messages, 0); l.first = 1 })
					b, err := monitor()
					require.NoError(t, err)
					require.Equal(t, backend.Bounds{Start: 1, End: 2}, b, "retention is seen")
				})
			})
		}
	}
}

// The counts of messages are the same before and after.
func TestPurgeAndRefillBehindALargeMessageIsFound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newConsumer(t, 1, 3)
		c.writeNatively(1, strings.Repeat("x", 1_000_000), "old")
		c.run(30 * time.Second)
		_, records := c.part(1)
		records.change(1, func(l *fakeLog) { clear(l.messages); l.last = -1 })
		c.writeNatively(1, "new", "new")
		c.run(5 * time.Second)
		require.ErrorIs(t, c.errs[1], backend.ErrStorage)
	})
}

func TestMarkerHardlyChangesTheSizeOfAnOffset(t *testing.T) {
	batchTest(t, func(t *testing.T, f *txnFakes) {
		large := strings.Repeat("x", 50_000)
		f.transact(7, 0, large, large, large, large)
		f.mark(7, true)
		require.InEpsilon(t, 40_000, f.part(0).format.OffsetSize(), 0.1)
		for range 10 {
			require.NoError(t, f.append(0, recordtest.Values(numbers(1000)...)).Err)
		}
		require.Less(t, f.part(0).format.OffsetSize(), 20.0)
	})
}

// The refill is complete before the next check of the statistics, and they would not show the first one at all.
func TestLaggingConsumerGetsNothingOfARefilledLog(t *testing.T) {
	t.Parallel()
	for name, refill := range map[string][]string{"as long": {"x", "y"}, "longer": {"x", "y", "z"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newConsumer(t, 1, 3, func(f *fakes) { f.cfg.CacheBytes = 0 })
				c.stop()
				fetch := func() ([]byte, error) {
					_, _, _ = c.Available(t.Context(), c.ids[0], 1, 1000)
					batches, _, err := c.Read(t.Context(), backend.Read{Partition: c.ids[0], Offset: 1, MaxBytes: 1000})
					return batches, err
				}
				c.iggy.take()
				for range 2 {
					time.Sleep(time.Second)
					_, err := fetch()
					require.NoError(t, err)
				}
				require.Equal(t, 2, c.iggy.take().polls, "the statistics confirm the start")

				_, records := c.part(0)
				records.change(0, func(l *fakeLog) { clear(l.messages); l.last = -1 })
				records.add(0, uint64(time.Now().UnixMicro()), natives(refill...)...)
				batches, err := fetch()
				require.ErrorIs(t, err, backend.ErrStorage)
				require.Empty(t, batches)
			})
		})
	}
}
