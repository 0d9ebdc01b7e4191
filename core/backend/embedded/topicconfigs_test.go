package embedded_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// recordsOnDisk returns how many records of a partition a power failure would leave now.
func recordsOnDisk(b *box, p backend.Partition) int {
	after := &box{TB: b.TB, fs: crashed(b.fs.(*vfs.MemFS), 0, 1), cfg: b.cfg, opts: b.opts}
	after.opts.BootID = func() string { return "after the power failure" }
	defer after.close()
	n := 0
	for _, batch := range batches(b, after.open(), p) {
		n += int(batch.Count)
	}
	return n
}

func TestFlushMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, value string
		onDisk      []int // after each record
	}{
		{"flush.messages", "1", []int{1, 2}},
		{"flush.ms", "0", []int{1, 2}},
		{"flush.messages", "3", []int{0, 0, 3, 3, 3, 6}},
		{"flush.ms", "9223372036854775806", []int{0, 0}},
	} {
		b := newBox(t, nil, withoutSync())
		p := newTopic(b, "t", c.name, c.value)
		for i, want := range c.onDisk {
			put(b, p, recordtest.Values("v"))
			require.Equal(t, want, recordsOnDisk(b, p), "%s=%s, record %d", c.name, c.value, i)
		}
	}
}

func TestFlushCoversSegmentsAndPartitions(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	configs := []string{"flush.messages", "3", "segment.ms", "1"}
	ps := []backend.Partition{newTopic(b, "a", configs...), newTopic(b, "b", configs...)}
	for i := range int64(3) {
		batch := recordtest.Values("v").At(recordtest.Time + 10*i)
		for _, out := range b.store.Append(t.Context(), []backend.Append{{Partition: ps[0], Batch: batch.Batch(t)}, {Partition: ps[1], Batch: batch.Batch(t)}}) {
			require.NoError(t, out.Err)
		}
	}
	for _, p := range ps {
		require.Len(t, b.store.SegmentFiles(p), 3)
		require.Equal(t, 3, recordsOnDisk(b, p))
	}
}

func TestFlushMs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBox(t, nil, withoutSync())
		p := newTopic(b, "t", "flush.ms", "1000")
		after := func(d time.Duration) int {
			time.Sleep(d)
			synctest.Wait()
			return recordsOnDisk(b, p)
		}
		put(b, p, recordtest.Values("a"))
		require.Equal(t, 0, after(600*time.Millisecond))
		put(b, p, recordtest.Values("b"))
		require.Equal(t, 2, after(400*time.Millisecond), "counted from the oldest unsynced record")

		put(b, p, recordtest.Values("c"))
		require.NoError(t, b.store.AlterTopic(t.Context(), p.Topic, func(map[string]string) (map[string]string, error) {
			return map[string]string{"flush.ms": "10"}, nil
		}))
		require.Equal(t, 3, after(10*time.Millisecond), "a lower value applies to records that wait")
	})
}

func TestCompressionType(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	value := strings.Repeat("0", 10_000)
	for name, want := range map[string][]record.Codec{
		"producer": {record.None, record.LZ4}, "uncompressed": {record.None, record.None}, "gzip": {record.Gzip, record.Gzip},
		"snappy": {record.Snappy, record.Snappy}, "lz4": {record.LZ4, record.LZ4}, "zstd": {record.Zstd, record.Zstd},
	} {
		p := newTopic(b, name, "compression.type", name)
		last := recordtest.Values(value).Compressed(record.LZ4).From(1, 0, 1)
		put(b, p, recordtest.Values(value).From(1, 0, 0))
		put(b, p, last)
		require.True(t, appendOne(b.store, p, last).Duplicate, name)
		var codecs []record.Codec
		for _, batch := range batches(t, b.store, p) {
			codecs = append(codecs, batch.Codec())
			require.Equal(t, value, string(backendtest.Records(t, batch.Bytes)[0].Value), name)
		}
		require.Equal(t, want, codecs, name)
	}
	small := newTopic(b, "small", "compression.type", "uncompressed", "max.message.bytes", "1000")
	require.ErrorIs(t, appendOne(b.store, small, recordtest.Values(value).Compressed(record.Zstd)).Err, backend.ErrTooLarge)
	require.Empty(t, batches(t, b.store, small))
}

func TestSegmentsRollByRecordTimestamps(t *testing.T) {
	t.Parallel()
	const day = 24 * 60 * 60 * 1000
	b, at, p := newCompactBox(t, withoutSync(), "cleanup.policy", "delete", "segment.ms", "1000", "retention.ms", "3600000")
	past := at.ms() - day
	active := func(ms int64) int64 {
		put(b, p, recordtest.Values("v").At(ms))
		return b.store.Active(p)
	}
	require.EqualValues(t, 0, active(past))
	at.add(time.Second)
	require.EqualValues(t, 0, active(past+500), "exactly segment.ms after the segment's creation")
	b.reopen()
	require.EqualValues(t, 0, active(past+1000), "exactly segment.ms after the first batch")
	require.EqualValues(t, 3, active(past+1001))
	require.EqualValues(t, 3, active(past-day), "an older record")
	require.EqualValues(t, 5, active(at.ms()))

	b.store.Retain()
	bounds, err := b.store.Bounds(t.Context(), p)
	require.NoError(t, err)
	require.Equal(t, backend.Bounds{Start: 5, End: 6}, bounds, "the backfilled records have expired")

	p = newTopic(b, "seconds as timestamps", "segment.ms", "1000")
	require.EqualValues(t, 0, active(at.ms()/1000))
	at.add(2 * time.Second)
	require.EqualValues(t, 1, active(at.ms()/1000), "the clock counts too")

	p = newTopic(b, "no timestamps", "segment.ms", "1000")
	require.EqualValues(t, 0, active(-1))
	require.EqualValues(t, 0, active(at.ms()))
	at.add(1001 * time.Millisecond)
	require.EqualValues(t, 2, active(-1), "the clock counts if the first batch has no timestamp")
}
