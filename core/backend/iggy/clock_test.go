package iggy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

const hourMs = "3600000"

// startIn applies retention as it will be after a time, and returns the log start offset.
func (b *box) startIn(d time.Duration, p backend.Partition) int64 {
	b.store.retain(b.Context(), retention.New(func() time.Time { return time.Now().Add(d) }, b.store.log))
	return b.start(p)
}

func (b *box) mustAppend(p backend.Partition, batch recordtest.Batch) backend.Appended {
	b.Helper()
	result := b.store.Append(b.Context(), []backend.Append{{Partition: p, Batch: batch.Batch(b)}})[0]
	require.NoError(b, result.Err)
	return result
}

// The skew exceeds the retention, the compaction lag and the producer expiration.
func TestSkewedServerClock(t *testing.T) {
	t.Parallel()
	for name, skew := range map[string]time.Duration{"behind": -48 * time.Hour, "ahead": 48 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			eachServer(t, func(t *testing.T, b *box) {
				reported, err := time.ParseDuration(b.advice("skew"))
				require.NoError(t, err)
				require.Equal(t, skew, reported.Round(time.Hour))

				checkRetentionByAge(t, b)
				checkCompactionLag(t, b)
				checkLookupsByTime(t, b)
				checkProducerExpiry(t, b)
			}, iggytest.Skew(skew))
		})
	}
}

func checkRetentionByAge(t *testing.T, b *box) {
	p := b.create("retained", "retention.ms", hourMs)
	b.sendNative("retained") // whose time only the server knows
	b.put(p, []byte("v"), "a")
	require.Zero(t, b.startIn(0, p))
	require.Zero(t, b.startIn(50*time.Minute, p))
	require.EqualValues(t, 2, b.startIn(70*time.Minute, p))
}

func checkCompactionLag(t *testing.T, b *box) {
	p := b.create("compacted", "cleanup.policy", "compact", "segment.ms", "1", "min.compaction.lag.ms", hourMs)
	b.put(p, []byte("v"), "a", "a")
	b.reopen()
	b.set(p, "delete.retention.ms", "0")
	b.compact()
	require.Equal(t, []int64{0, 1}, b.visible(p))
	b.set(p, "min.compaction.lag.ms", "0")
	require.Eventually(t, func() bool { b.compact(); return len(b.visible(p)) == 1 }, soon, 10*time.Millisecond)
}

func checkLookupsByTime(t *testing.T, b *box) {
	p, now := b.create("dated"), time.Now().UnixMilli()
	find := func(ms int64) int64 {
		found, err := b.store.FindTime(t.Context(), p, ms)
		require.NoError(t, err)
		return found.Offset
	}
	require.NoError(t, b.send(t.Context(), driver.Topic{Stream: b.cfg.Stream, Name: "dated"}, 0, []message.Message{native("a", uint64(now)*1000)}))
	b.reopen()
	require.Zero(t, find(now))

	nextMonth := now + (30 * 24 * time.Hour).Milliseconds()
	for i, ms := range []int64{now + 1, nextMonth} {
		b.mustAppend(p, recordtest.Values("a").At(ms))
		require.EqualValues(t, i+1, find(ms))
	}
	b.mustAppend(p, recordtest.Values(make([]string, 200)...).At(now))
	largest, err := b.store.FindMaxTime(t.Context(), p)
	require.NoError(t, err)
	require.Equal(t, backend.Found{Offset: 2, Timestamp: nextMonth}, largest)
}

func checkProducerExpiry(t *testing.T, b *box) {
	p := b.create("idempotent")
	id, err := b.store.NewProducerID(t.Context())
	require.NoError(t, err)
	b.mustAppend(p, by(id, 0, "a"))
	b.reopen()
	require.True(t, b.mustAppend(p, by(id, 0, "a")).Duplicate)
}

func TestClocksThatAgreeAreNotReported(t *testing.T) {
	t.Parallel()
	require.Empty(t, newBox(t, iggytest.StandIn(t)).advice("skew"))
}

func TestGatewayClockIsAhead(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		p := b.create("t", "retention.ms", hourMs)
		b.sendNative("t")
		b.ahead = 2 * time.Hour
		b.reopen()
		b.set(p, "segment.ms", hourMs) // a second journal write shows that the server's clock runs
		require.Zero(t, b.startIn(b.ahead, p))
		require.EqualValues(t, 1, b.startIn(b.ahead+70*time.Minute, p))
	})
}

// An operator corrects the server's clock while the gateway runs.
func TestServerClockIsCorrected(t *testing.T) {
	t.Parallel()
	for _, version := range []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010} {
		for _, skew := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
			server := iggytest.StandIn(t, iggytest.At(version), iggytest.Skew(skew))
			b := newBox(t, server)
			before := b.create("before", "retention.ms", hourMs)
			b.put(before, []byte("v"), "a")
			require.Zero(t, b.startIn(0, before))

			server.SetClock(0)
			after := b.create("after", "retention.ms", hourMs)
			b.put(after, []byte("v"), "a")
			require.Zero(t, b.startIn(0, after), "the gateway has not noticed yet")
			require.NoError(t, b.store.clock.Sync(t.Context()))
			require.Zero(t, b.startIn(0, before))

			b.reopen()
			require.Zero(t, b.startIn(0, after), "Iggy 0.9 still stamps the journal with its old time")
		}
	}
}
