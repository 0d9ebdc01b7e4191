package iggy

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// compact runs a round of the cleaner.
func (b *box) compact() {
	time.Sleep(3 * time.Millisecond) // more than the max.compaction.lag.ms of the tests
	b.store.compact(b.Context(), b.store.newCleaner())
}

// retain applies retention as it will be in a minute.
func (b *box) retain() {
	e := retention.New(func() time.Time { return time.Now().Add(time.Minute) }, b.store.log)
	b.store.retain(b.Context(), e)
	b.store.retain(b.Context(), e) // the second round measures sizes exactly
}

func (b *box) createCompacted(configs ...string) backend.Partition {
	return b.create("t", append(configs, "cleanup.policy", "compact", "max.compaction.lag.ms", "1", "delete.retention.ms", "0")...)
}

// put appends one batch with a record for each key. A nil value is a tombstone.
func (b *box) put(p backend.Partition, value []byte, keys ...string) {
	b.Helper()
	records := make([]recordtest.Record, len(keys))
	for i, key := range keys {
		records[i] = recordtest.Record{Key: []byte(key), Value: value}
	}
	batch := recordtest.New(records...).At(time.Now().UnixMilli()).Batch(b)
	require.NoError(b, b.store.Append(b.Context(), []backend.Append{{Partition: p, Batch: batch}})[0].Err)
}

func (b *box) sendNative(topic string) {
	b.Helper()
	m, err := iggcon.NewIggyMessage([]byte("native"))
	require.NoError(b, err)
	require.NoError(b, b.send(b.Context(), driver.Topic{Stream: b.cfg.Stream, Name: topic}, 0, []message.Message{m}))
}

// readToEnd reads a log as a consumer does. It returns the offsets of the records, and how many
// reads that took.
func (b *box) readToEnd(p backend.Partition) (offsets []int64, reads int) {
	b.Helper()
	time.Sleep(11 * time.Millisecond) // the log end offset is cached for 10 ms
	bounds, err := b.store.Bounds(b.Context(), p)
	require.NoError(b, err)
	for at := bounds.Start; at < bounds.End; reads++ {
		batches, _, err := b.store.Read(b.Context(), backend.Read{Partition: p, Offset: at, MaxBytes: 1 << 20, AtLeastOne: true})
		require.NoError(b, err)
		require.NotEmpty(b, batches, "no progress at offset %d", at)
		for _, r := range backendtest.Records(b, batches) {
			if r.Offset >= at {
				offsets = append(offsets, r.Offset)
			}
		}
		for len(batches) > 0 {
			var batch record.Batch
			batch, batches, err = record.Parse(batches)
			require.NoError(b, err)
			at = batch.LastOffset() + 1
		}
	}
	return offsets, reads
}

func (b *box) visible(p backend.Partition) []int64 {
	b.Helper()
	offsets, _ := b.readToEnd(p)
	return offsets
}

func (b *box) set(p backend.Partition, name, value string) {
	b.Helper()
	require.NoError(b, b.store.AlterTopic(b.Context(), p.Topic, func(present map[string]string) (map[string]string, error) {
		overrides := map[string]string{}
		maps.Copy(overrides, present)
		overrides[name] = value
		return overrides, nil
	}))
}

// advice returns the field of a name from the findings of Inspect.
func (b *box) advice(field string) string {
	b.Helper()
	all, err := Inspect(b.Context(), b.cfg, false, zap.NewNop())
	require.NoError(b, err)
	for _, a := range all {
		for _, f := range a.Fields {
			if f.Key == field {
				return f.String
			}
		}
	}
	return ""
}

func eachServer(t *testing.T, test func(t *testing.T, b *box), opts ...iggytest.Option) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		test(t, newBox(t, start(t, append(opts, iggytest.NoFsync())...)))
	})
}

func TestCompactionKeepsNativeMessages(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		p := b.createCompacted()
		b.put(p, []byte("v"), "a", "", strings.Repeat("long", 100))
		b.sendNative("t")
		b.sendNative("t")
		b.put(p, nil, "a", "", strings.Repeat("long", 100)) // the last two keys need an envelope
		b.compact()
		require.Equal(t, []int64{3, 4, 5, 6, 7}, b.visible(p))
		b.compact()
		require.Equal(t, []int64{3, 4}, b.visible(p), "a consumer gets past hidden records at the log end")
		found, err := b.store.FindMaxTime(t.Context(), p)
		require.NoError(t, err)
		require.Contains(t, []int64{3, 4}, found.Offset)

		topic := b.store.catalog.Cached()[0]
		require.Equal(t, driver.KeepAll, topic.Retention)
		require.Contains(t, b.advice("hidden"), "t: 6 of 8 records")
		require.NoError(t, testutil.CollectAndCompare(topicCollector{b.store.logs}, strings.NewReader(`
# HELP kafka_gateway_iggy_hidden_records Records that compaction, retention or DeleteRecords hide from Kafka clients, and that Iggy still stores and shows to native clients.
# TYPE kafka_gateway_iggy_hidden_records gauge
kafka_gateway_iggy_hidden_records{topic="t"} 6
`), "kafka_gateway_iggy_hidden_records"))
	})
}

func TestSparseLogTakesFewReads(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		p := b.createCompacted()
		const batches, size = 40, 200
		var want []int64
		for i := range batches {
			keys := make([]string, size)
			for j := range keys {
				keys[j] = "hot"
			}
			keys[0] = strconv.Itoa(i)
			b.put(p, make([]byte, 500), keys...)
			want = append(want, int64(i*size))
		}
		b.compact()
		offsets, reads := b.readToEnd(p)
		require.Equal(t, append(want, batches*size-1), offsets)
		require.LessOrEqual(t, reads, 2)
	})
}

// The records that superseded others are lost, and their offsets go to new records.
func TestTruncationResetsCompaction(t *testing.T) {
	t.Parallel()
	b := newBox(t, iggytest.StandIn(t, iggytest.At(iggytest.V08), iggytest.Lossy(2)))
	p := b.createCompacted()
	b.put(p, []byte("v"), "a", "b")
	b.put(p, []byte("v"), "a", "a")
	b.compact()
	require.Equal(t, []int64{1, 3}, b.visible(p))
	for range 2 { // what the server will lose of the journal
		require.NoError(t, b.store.meta.Set(t.Context(), metastore.PartitionKey(metastore.KeyEnd, p), nil))
	}
	b.cfg.AcceptTruncation = true
	b.killBoth()
	require.Equal(t, []int64{0, 1}, b.visible(p))
	b.put(p, []byte("v"), "c")
	b.reopen()
	require.Equal(t, []int64{0, 1, 2}, b.visible(p))
}

func TestSegmentsWithoutVisibleRecordsAreDeleted(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		b.store.opts.keepBytes = 1
		p := b.createCompacted("segment.bytes", "1048576")
		value := make([]byte, 100_000)
		for i := range 25 {
			if b.put(p, value, "a", "b"); i == 20 {
				b.put(p, value, "once")
			}
		}
		b.compact()
		b.compact()
		stored := func() int64 {
			first, err := b.store.server.Poll(t.Context(), b.store.catalog.Cached()[0].At, 0, iggcon.FirstPollingStrategy(), 1)
			require.NoError(t, err)
			return int64(first.Messages[0].Header.Offset)
		}
		if b.store.server.Capabilities().Segments == nil {
			require.Zero(t, stored())
		} else { // a segment has 12 records
			require.Eventually(t, func() bool { b.compact(); return stored() >= 36 }, time.Minute, time.Millisecond)
			require.EqualValues(t, 36, stored())
		}
		for range 2 {
			require.Zero(t, b.start(p), "a consumer in the deleted part must not be reset")
			require.Equal(t, []int64{42, 49, 50}, b.visible(p))
			found, err := b.store.FindTime(t.Context(), p, time.Now().Add(-time.Hour).UnixMilli())
			require.NoError(t, err)
			require.EqualValues(t, 42, found.Offset)
			b.reopen()
		}
		b.put(p, value, "a")
		b.compact()
		require.Equal(t, []int64{42, 50, 51}, b.visible(p))
	})
}

func TestUnmanagedTopicsHideNothing(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		// Without its marker, a topic is as an earlier release has left it.
		old := b.create("old", "cleanup.policy", "compact,delete", "max.compaction.lag.ms", "1", "retention.ms", "50000")
		require.NoError(t, b.store.meta.Set(t.Context(), metastore.TopicKey(metastore.KeyManaged, old.Topic), nil))
		b.create("new")
		require.NoError(t, b.store.server.CreateTopic(t.Context(), driver.Topic{Stream: b.cfg.Stream, Name: "native"}, driver.TopicSettings{
			Partitions: 1, Retention: driver.Retention{Expiry: 50 * iggcon.Second, MaxSize: driver.Unlimited},
		}))
		b.reopen()
		topic, err := b.store.Topic(t.Context(), "native")
		require.NoError(t, err)
		native := backend.Partition{Topic: topic.ID}
		for _, p := range []backend.Partition{old, native} {
			b.put(p, []byte("v"), "a", "a")
			b.set(p, "max.message.bytes", "5000")
			b.compact()
			b.retain()
			require.Len(t, b.visible(p), 2)
		}
		require.ElementsMatch(t, []string{"old", "native"}, strings.Split(b.advice("topics"), ", "))

		b.set(old, "retention.ms", "50000") // the value that it has
		b.set(native, "retention.bytes", "1000000000")
		b.reopen()
		b.compact()
		require.Len(t, b.visible(old), 1)
		b.retain()
		require.Empty(t, b.visible(old))
		require.Empty(t, b.visible(native))
		require.Empty(t, b.advice("topics"))
	})
}

// This is the only test with retention in the background. No Kafka client looks at the
// partition before its native message has expired.
func TestRetentionWithoutIggysCleaner(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		aged := b.create("aged", "retention.ms", "1")
		b.sendNative("aged")
		topic, err := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "sized", Partitions: 4, Overrides: map[string]string{"retention.bytes": "2500"}})
		require.NoError(t, err)
		want := map[backend.Partition]int64{aged: 1}
		for i := range topic.Partitions {
			p := backend.Partition{Topic: topic.ID, Index: i}
			for range 2 * (i + 1) {
				b.put(p, make([]byte, 1000), "k")
			}
			want[p] = max(int64(2*(i+1))-3, 0)
		}
		// A round between the writes would take a record's size from Iggy's statistics, which include the header of its send.
		b.store.startCleanup()
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			for p, start := range want {
				stored, _ := b.store.meta.Number(metastore.PartitionKey(metastore.KeyStart, p))
				assert.Equal(t, start, stored, "partition %d, limited by age: %t", p.Index, p == aged)
			}
		}, time.Minute, 10*time.Millisecond)
	}, iggytest.Shards(2))
}

func TestCleanupStateInTheJournal(t *testing.T) {
	t.Parallel()
	b := newBox(t, iggytest.StandIn(t))
	p := b.createCompacted()
	b.put(p, []byte("v"), "a", "a")
	b.compact()
	key := metastore.PartitionKey(metastore.KeyCompacted, p)
	require.NoError(t, b.store.meta.Set(t.Context(), key, []byte{1, 0xff}))
	b.reopen()
	require.Len(t, b.visible(p), 2, "a corrupt state hides nothing")
	b.compact()
	require.Len(t, b.visible(p), 1)

	require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic))
	for _, prefix := range []string{metastore.KeyCompacted, metastore.KeyManaged} {
		for left := range b.store.meta.Scan(prefix) {
			require.Fail(t, fmt.Sprintf("key %q outlives its topic", left))
		}
	}

	require.NoError(t, b.store.meta.Set(t.Context(), key, []byte{2}))
	b.close()
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	require.ErrorIs(t, New(b.cfg, configs, Options{}).Start(ctx), format.ErrNewer)
}
