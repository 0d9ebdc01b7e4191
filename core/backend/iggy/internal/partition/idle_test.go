package partition

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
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

// skewed gives the server a clock that is ahead by a duration, and lets the gateway see it run.
func skewed(skew time.Duration) func(*fakes) {
	return func(f *fakes) {
		f.cfg.CacheBytes = 0
		f.cfg.Clock = clock.New(time.Now, func(context.Context) (clock.Write, error) {
			return clock.Write{Sent: time.Now(), Appended: time.Now().Add(skew)}, nil
		})
		for range 2 {
			time.Sleep(clock.Interval)
			require.NoError(f, f.cfg.Clock.Sync(f.Context()))
		}
	}
}

// fetch reads the first partition as a Fetch request does.
func (c *consumer) fetch(offset int64) ([]byte, error) {
	_, _, _ = c.Available(c.Context(), c.ids[0], offset, 1000)
	batches, _, err := c.Read(c.Context(), backend.Read{Partition: c.ids[0], Offset: offset, MaxBytes: 1000})
	return batches, err
}

// The refill is complete before the next check of the statistics, and most would not show in them at all.
func TestLaggingConsumerGetsNothingOfARefilledLog(t *testing.T) {
	t.Parallel()
	type refill struct {
		values                  []string
		grewBefore, writesAfter bool
	}
	clocks := map[string]struct{ known, actual time.Duration }{
		"agree": {}, "behind": {-time.Hour, -time.Hour}, "ahead": {time.Hour, time.Hour}, "fell behind a little": {0, -1500 * time.Millisecond},
	}
	for name, r := range map[string]refill{
		"as long":             {values: []string{"x", "y"}},
		"longer":              {values: []string{"x", "y", "z"}},
		"just after a write":  {values: []string{"x", "y", "z"}, grewBefore: true},
		"just before a write": {values: []string{"x", "y"}, writesAfter: true},
	} {
		for clockName, skew := range clocks {
			t.Run(name+"/"+clockName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newConsumer(t, 1, 3, skewed(skew.known))
					c.stop()
					p, records := c.part(0)
					now := func() uint64 { return uint64(time.Now().Add(skew.actual).UnixMicro()) }
					write := func() { p.publish(records.add(0, now(), natives("w")...) + 1) }
					c.iggy.take()
					for range 2 {
						time.Sleep(time.Second)
						_, err := c.fetch(1)
						require.NoError(t, err)
					}
					require.Equal(t, 2, c.iggy.take().polls, "the statistics confirm the start")

					if r.grewBefore {
						write()
					}
					records.change(0, func(l *fakeLog) { clear(l.messages); l.last = -1 })
					records.add(0, now(), natives(r.values...)...)
					if r.writesAfter {
						write()
					}
					batches, err := c.fetch(1)
					require.ErrorIs(t, err, backend.ErrStorage)
					require.Empty(t, batches)
				})
			})
		}
	}
}

// Without an estimate of the server's time, each read may cost a poll of the start, and nothing else does.
func TestUnknownClockCostsOnePollForEachRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newConsumer(t, 1, 40, func(f *fakes) { f.cfg.CacheBytes = 0 })
		c.stop()
		c.iggy.take()
		const fetches = 4
		for range fetches {
			time.Sleep(1100 * time.Millisecond) // the last poll of the start expires
			for _, id := range c.ids {
				_, _, err := c.Available(t.Context(), id, 0, 1000)
				require.NoError(t, err)
			}
			_, err := c.fetch(1)
			require.NoError(t, err)
		}
		require.Equal(t, 2*fetches, c.iggy.take().polls)
	})
}

// A consumer without a fetch session stops watching before it reads.
func TestWokenConsumerWaitsForOnePoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newConsumer(t, 1, 3, func(f *fakes) { f.cfg.CacheBytes = 0 })
		c.produce(0)
		c.stop()
		batches, err := c.fetch(2)
		require.NoError(t, err)
		require.NotEmpty(t, batches)
		require.Equal(t, 1, c.iggy.take().polls)
	})
}

// The consumer takes so long for a response that the poller stops following its topics.
func TestSlowConsumerPollsOnlyWhatItReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newConsumer(t, 10, 2)
		c.stop()
		count := func(i int) error {
			_, _, err := c.Available(t.Context(), c.ids[i], 1, 1000)
			return err
		}
		time.Sleep(bounds.Linger + 2*time.Second)
		for _, i := range []int{0, 2} {
			_, records := c.part(i)
			records.change(0, func(l *fakeLog) { clear(l.messages); l.last = -1 })
		}
		c.iggy.take()
		for i := 4; i < len(c.ids); i += 2 {
			require.NoError(t, count(i))
		}
		require.Zero(t, c.iggy.take().polls)

		_, err := c.fetch(1)
		require.ErrorIs(t, err, backend.ErrStorage, "a read does not wait for the poller")
		_ = count(2)
		time.Sleep(pollInterval)
		require.ErrorIs(t, count(2), backend.ErrStorage, "the poller's first check finds the loss of a partition that is not read")
	})
}
