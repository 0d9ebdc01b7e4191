package iggy

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

// pollLog records the polls of the topic "t".
type pollLog struct {
	driver.Driver
	mu      sync.Mutex
	counts  []uint32
	largest int64 // response
}

func (d *pollLog) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := d.Driver.Poll(ctx, t, partition, from, count)
	if t.Name == "t" {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.counts, d.largest = append(d.counts, count), max(d.largest, bounds.ResponseSize(polled.Messages))
	}
	return polled, err
}

// bulk returns the counts of the polls for several messages.
func (d *pollLog) bulk() []uint32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.counts), func(n uint32) bool { return n <= 2 })
}

// reopenWithPollLog starts a store that has not seen any message.
func (b *box) reopenWithPollLog() *pollLog {
	d := &pollLog{}
	b.dial = func(ctx context.Context, cfg Config, opts Options) (_ driver.Driver, err error) {
		d.Driver, err = dial(ctx, cfg, opts)
		return d, err
	}
	b.reopen()
	return d
}

// fill writes records of one size to the topic "t", in batches of up to 1 MB.
func (b *box) fill(p backend.Partition, natively bool, count, size int) {
	for values := range slices.Chunk(slices.Repeat([]string{strings.Repeat("x", size)}, count), 900_000/(size+64)+1) {
		if natively {
			require.NoError(b, b.send(b.Context(), driver.Topic{Stream: b.cfg.Stream, Name: "t"}, 0, natives(values...)))
		} else {
			b.mustAppend(p, recordtest.Values(values...))
		}
	}
}

const smallRecords, largeRecords, largeSize = 3000, 120, 200_000

func TestLargeRecordsBetweenSmallOnes(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()))
		p := b.create("t", "max.message.bytes", "2000000")
		b.fill(p, false, smallRecords, 10)
		b.fill(p, false, largeRecords, largeSize)
		b.fill(p, false, smallRecords, 10)
		polls := b.reopenWithPollLog()
		require.Len(t, b.visible(p), 2*smallRecords+largeRecords)
		b.close()
		require.Less(t, polls.largest, int64(largeRecords*largeSize/2))
	})
}

// The profile saves a sequential consumer the small first poll, and splits none of the others.
func TestUniformSizesKeepPollsLarge(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()))
		// These fill four spans exactly. The profile omits an incomplete one, whose polls would start small.
		const count, size = 1080, 10_000
		p := b.create("t")
		b.fill(p, false, count, size)
		polls := b.reopenWithPollLog()
		require.Len(t, b.visible(p), count)
		b.close()
		require.Greater(t, polls.bulk()[0], uint32(100))
		require.LessOrEqual(t, len(polls.bulk()), count*size>>20+1)
	})
}

func TestLargeNativeMessagesAfterSmallOnes(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()))
		p := b.create("t")
		b.fill(p, true, 4*smallRecords, 10)
		b.fill(p, true, largeRecords, largeSize)
		polls := b.reopenWithPollLog()
		require.Len(t, b.visible(p), 4*smallRecords+largeRecords)
		b.close()
		require.Less(t, polls.largest, int64(largeRecords*largeSize/2))

		polls = b.reopenWithPollLog()
		b.mustAppend(p, by(7, 0, "a")) // searches backwards for the producer
		b.close()
		require.Less(t, polls.largest, int64(largeRecords*largeSize/2))
	})
}

func TestPollsShrinkAfterATimeout(t *testing.T) {
	t.Parallel()
	for _, version := range []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010} {
		t.Run(string(version), func(t *testing.T) {
			t.Parallel()
			server := iggytest.StandIn(t, iggytest.At(version))
			b := newBox(t, server, func(c *Config) { c.CacheBytes = 0 })
			p := b.create("t")
			b.fill(p, false, 8000, 10)
			b.cfg.RequestTimeout, b.cfg.SoleWriter = 2*time.Second, true
			polls := b.reopenWithPollLog()
			read := func() bool {
				_, _, err := b.store.Read(t.Context(), backend.Read{Partition: p, MaxBytes: 1 << 20})
				return err == nil
			}
			require.Eventually(t, read, soon, time.Millisecond)

			// A poll for the log's bounds may come first, and time out instead.
			var timedOut []uint32
			for before := polls.bulk(); len(timedOut) <= len(before); timedOut = polls.bulk() {
				require.Eventually(t, read, soon, time.Millisecond)
				before = polls.bulk()
				silent := server.Inject(standintest.Fault{Code: wiretest.PollMessages, Topic: "t", Times: -1, Kind: standintest.SilentAfter})
				require.False(t, read())
				silent.Release()
			}
			require.Eventually(t, read, soon, time.Millisecond)
			full := timedOut[len(timedOut)-1]
			require.LessOrEqual(t, polls.bulk()[len(timedOut)], full/16)
			require.Eventually(t, func() bool { return read() && slices.Contains(polls.bulk()[len(timedOut):], full) }, soon, time.Millisecond)
		})
	}
}

// With many partitions, the cache drops a batch that was polled too early before its reader returns.
func TestLargeBatchesArePolledOnce(t *testing.T) {
	eachBatchServer(t, func(t *testing.T, b *box) {
		const batches, size = 12, 900_000
		p := b.create("t")
		for range batches {
			b.mustAppend(p, recordtest.Values(slices.Repeat([]string{strings.Repeat("x", size/100)}, 100)...))
		}
		b.cfg.CacheBytes = 0
		polls := b.reopenWithPollLog()
		for offset := int64(0); offset < 100*batches; offset += 100 {
			read, _, err := b.read(p, offset, 1<<20)
			require.NoError(t, err)
			require.InDelta(t, size, len(read), size/10)
		}
		b.close()
		require.NotContains(t, polls.counts[len(polls.counts)-batches/2:], uint32(2), "the later polls know the size")
	})
}
