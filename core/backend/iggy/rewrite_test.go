package iggy

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/test/tier"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// eachRewritten runs a test in both formats, on the given versions of Iggy or else on the default one.
func eachRewritten(t *testing.T, test func(t *testing.T, b *box, format string), versions ...iggytest.Version) {
	t.Parallel()
	if versions == nil {
		versions = []iggytest.Version{iggytest.ClusterVersion()}
	}
	for _, format := range []string{"batch", "record"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			iggytest.EachOf(t, versions, func(t *testing.T, start iggytest.Start) {
				test(t, newBox(t, start(t, iggytest.NoFsync())), format)
			})
		})
	}
}

// createRewritten creates a topic with the smallest segments. Later configs override earlier ones.
func (b *box) createRewritten(name, format string, configs ...string) backend.Partition {
	return b.create(name, append([]string{
		"iggy.rewrite", "true", "iggy.format", format, "cleanup.policy", "compact", "segment.bytes", "1048576", "max.compaction.lag.ms", "1",
	}, configs...)...)
}

// churn fills more than two segments with values of one key.
func (b *box) churn(p backend.Partition) {
	for range 9 {
		b.put(p, make([]byte, 100_000), "hot", "hot", "hot")
	}
}

func (b *box) base(p backend.Partition) rewrite.Base {
	base, err := metastore.LoadBase(b.store.meta, p)
	require.NoError(b, err)
	return base
}

func (b *box) listed(p backend.Partition) *catalog.Topic { return b.part(p).Topic() }

// stored returns the bytes in Iggy's segments of a partition's log, and the names of its topic's bases.
func (b *box) stored(t *catalog.Topic) (logBytes int64, bases []string) {
	log, err := b.store.server.Topic(b.Context(), t.At)
	require.NoError(b, err)
	all, err := b.store.server.Topics(b.Context(), t.BaseStream())
	require.NoError(b, err)
	for _, base := range all {
		bases = append(bases, base.Name)
	}
	return int64(log.Partitions[0].SizeBytes), bases
}

// rewrite runs the cleaner until the partition has one base, and at most two segments. A send can overfill one.
func (b *box) rewrite(p backend.Partition) {
	b.Helper()
	c, t := b.store.newCleaner(), b.listed(p)
	require.EventuallyWithT(b, func(collect *assert.CollectT) {
		time.Sleep(3 * time.Millisecond)
		b.store.compact(b.Context(), c)
		size, bases := b.stored(t)
		assert.Less(collect, size, int64(2_400_000))
		assert.Equal(collect, []string{b.base(p).Name.String()}, bases)
	}, soon, 10*time.Millisecond)
}

// seen is all that clients can see of a partition.
type seen struct {
	bounds    backend.Bounds
	committed []backendtest.Record
	found     []backend.Found
}

// see reads a partition from an offset on as a read_committed consumer, and looks up some times.
func (b *box) see(p backend.Partition, from int64, maxBytes int, times ...int64) (s seen) {
	b.Helper()
	var err error
	s.bounds, err = b.store.Bounds(b.Context(), p)
	require.NoError(b, err)
	stable, err := b.store.Stable(b.Context(), p)
	require.NoError(b, err)
	aborted := stable.AbortFinder()
	for at := max(from, s.bounds.Start); at < stable.LastStable; {
		batches, _, err := b.read(p, at, maxBytes)
		require.NoError(b, err)
		require.NotEmpty(b, batches, "no progress at offset %d", at)
		for len(batches) > 0 {
			var batch record.Batch
			batch, batches, err = record.Parse(batches)
			require.NoError(b, err)
			if _, is := aborted(batch.ProducerID, batch.BaseOffset); !batch.Control() && !(batch.Transactional() && is) {
				for _, r := range backendtest.Records(b, batch.Bytes) {
					if at <= r.Offset && r.Offset < stable.LastStable {
						s.committed = append(s.committed, r)
					}
				}
			}
			at = batch.LastOffset() + 1
		}
	}
	for _, ms := range times {
		found, err := b.store.FindTime(b.Context(), p, ms)
		require.NoError(b, err)
		s.found = append(s.found, found)
	}
	if times != nil {
		found, err := b.store.FindMaxTime(b.Context(), p)
		require.NoError(b, err)
		s.found = append(s.found, found)
	}
	return s
}

// keys returns the key and the offset of each committed record.
func (b *box) keys(p backend.Partition) string {
	b.Helper()
	var keys []string
	for _, r := range b.see(p, 0, 1<<20).committed {
		keys = append(keys, fmt.Sprintf("%s@%d", r.Key, r.Offset))
	}
	return strings.Join(keys, " ")
}

// The twin gets the same records, and only hides them.
func TestRewritesChangeNothingThatClientsSee(t *testing.T) {
	tier.Long(t)
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		random, began := rand.New(rand.NewPCG(1, 2)), time.Now().Add(-time.Hour).UnixMilli()
		p := b.createRewritten("t", format, "delete.retention.ms", "3600000")
		twin := b.createRewritten("twin", format, "delete.retention.ms", "3600000", "iggy.rewrite", "false")
		both := []backend.Partition{p, twin}
		var sequence int32
		for round := range 6 {
			for range 25 {
				records := make([]recordtest.Record, 1+random.IntN(12))
				for i := range records {
					r := &records[i]
					r.Key, r.Timestamp = []byte(strconv.Itoa(random.IntN(150))), began+int64(round*500+random.IntN(1000))
					if random.IntN(10) > 0 {
						r.Value = fmt.Appendf(make([]byte, random.IntN(20_000)), "%d", random.Int())
					}
				}
				batch, kind := recordtest.New(records...).Compressed([]record.Codec{record.None, record.None, record.Gzip}[random.IntN(3)]), random.IntN(6)
				for _, p := range both {
					if kind > 1 {
						b.produce(p, batch)
						continue
					}
					require.NoError(t, txntest.Append(t, b.store, p, batch.From(7, 0, sequence)).Err)
					b.endTransaction(p, kind == 0)
				}
				if kind <= 1 {
					sequence += int32(len(records))
				}
			}
			if round == 3 {
				for _, p := range both {
					_, err := b.store.DeleteRecords(t.Context(), p, 333)
					require.NoError(t, err)
				}
			}
			b.rewrite(p)
			require.Equal(t, b.see(p, 0, 1<<20).bounds.End, b.base(p).Cut)
			for _, p := range both {
				b.produce(p, recordtest.New(recordtest.Record{Key: []byte("1"), Value: []byte("after the cut"), Timestamp: began + 700}))
			}
			if round%2 == 1 {
				b.killGateway()
			}
			from, times := random.Int64N(b.base(p).Cut), []int64{0, began + 900, began + 1400, began + 2600, began + 9000}
			require.Equal(t, b.see(twin, 0, 1<<20, times...), b.see(p, 0, 1<<20, times...), "round %d", round)
			require.Equal(t, b.see(twin, from, 1), b.see(p, from, 1), "round %d", round)
		}
		require.Zero(t, b.journalKeys(metastore.KeyAborted+string(p.Topic[:])))
		sizes, err := b.store.Sizes(t.Context(), p.Topic)
		require.NoError(t, err)
		require.Greater(t, sizes[0], b.base(p).Bytes)
	}, iggytest.V09, iggytest.V010)
}

func TestDeletedValueIsErasedFromAQuietTopic(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.ClusterVersion()))
	b := newBox(t, server)
	p := b.createRewritten("t", "batch", "delete.retention.ms", "0", "message.timestamp.type", "LogAppendTime", "compression.type", "uncompressed")
	b.put(p, []byte("harmless"), "other")
	b.put(p, []byte("secret value"), "secret key")
	b.compact()
	require.False(t, b.base(p).Exists(), "there is nothing to remove")
	b.put(p, nil, "secret key")
	require.True(t, server.Contains("secret value"))
	b.compact()
	require.False(t, server.Contains("secret value"))
	require.Equal(t, "other@0 secret key@2", b.keys(p))
	b.compact()
	require.False(t, server.Contains("secret key"))

	stored := func() uint64 {
		return server.Stored(func(stream, _ string) bool { return stream != b.cfg.InternalStream })
	}
	before, base := stored(), b.base(p)
	require.Less(t, before, uint64(2000))
	b.killGateway()
	b.compact()
	require.Equal(t, before, stored(), "an idle topic gets no filler")
	require.Equal(t, base, b.base(p))
	b.put(p, []byte("v"), "next")
	require.Equal(t, "other@0 next@3", b.keys(p))
}

func TestOnlyGarbageMakesARewriteDue(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format, "max.compaction.lag.ms", "9223372036854775807", "min.cleanable.dirty.ratio", "0.01")
		for i := range 40 {
			b.put(p, make([]byte, 100_000), strconv.Itoa(i))
		}
		b.churn(p)
		b.compact()
		require.Len(t, b.visible(p), 41)
		require.False(t, b.base(p).Exists(), "a copy would cost more than it frees")
		b.churn(p)
		b.rewrite(p)
		require.EqualValues(t, 41, b.base(p).Records)
	})
}

// The bursts end at all points of a segment. segment.ms makes passes due that find less garbage than a segment holds.
func TestRewrittenLogStaysWithinItsSegments(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		const segment, value = 1 << 20, 100_000
		random := rand.New(rand.NewPCG(1, 2))
		p := b.createRewritten("t", format, "max.compaction.lag.ms", "9223372036854775807", "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
		c, topic := b.store.newCleaner(), b.listed(p)
		requireSegments := func(n int64) {
			t.Helper()
			for range 2 { // the second round measures again
				time.Sleep(3 * time.Millisecond)
				b.store.compact(t.Context(), c)
			}
			require.EventuallyWithT(t, func(collect *assert.CollectT) {
				b.store.compact(t.Context(), c)
				size, _ := b.stored(topic)
				assert.Less(collect, size, n*(segment+value))
			}, soon, 3*time.Millisecond)
		}
		for range 12 {
			for range 1 + random.IntN(12) {
				b.put(p, make([]byte, value), "hot")
			}
			if format == "record" { // the last sealed segment stays until a record follows
				requireSegments(2)
				b.put(p, []byte("v"), "hot")
			}
			requireSegments(1)
		}
	})
}

func TestRetryIsRecognizedAfterItsBatchIsRewritten(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format)
		batch := func(sequence int32) recordtest.Batch {
			return recordtest.New(recordtest.Record{Key: []byte("k"), Value: []byte("v")}).At(time.Now().UnixMilli()).From(5, 0, sequence)
		}
		b.produce(p, batch(0))
		b.produce(p, batch(1))
		for range 2 { // the second base has the producer from the first
			b.churn(p)
			b.rewrite(p)
			b.killGateway()
		}
		require.Equal(t, backend.Appended{BaseOffset: 0, AppendTime: -1, Duplicate: true}, b.appendTo(p, batch(0), soon))
		require.ErrorIs(t, b.appendTo(p, batch(3), soon).Err, backend.ErrOutOfOrderSequence)
		require.EqualValues(t, 56, b.produce(p, batch(2)))
	})
}

func TestOpenTransactionHoldsARewriteBack(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format)
		b.transact(p, 0, "k", "committed")
		b.endTransaction(p, true)
		b.churn(p)
		b.transact(p, 1, "k", "aborted")
		b.churn(p)
		b.compact()
		require.False(t, b.base(p).Exists())
		b.endTransaction(p, false)
		b.rewrite(p)
		b.killGateway()
		require.Equal(t, []int64{0, 56}, b.visible(p))
		b.transact(p, 2, "k", "next")
		b.endTransaction(p, true)
		require.Equal(t, "k@0 hot@56 k@58", b.keys(p))
	})
}

// Every second record is hidden, so the list would need 12 KB, and passes end within batches.
func TestRewritesKeepTheHiddenListShort(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format, "max.compaction.lag.ms", "9223372036854775807", "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
		var want []int64
		for first := 0; first < 6000; first += 600 {
			var keys []string
			for i := first; i < first+600; i++ {
				keys, want = append(keys, strconv.Itoa(i), strconv.Itoa(i)), append(want, int64(2*i+1))
			}
			b.put(p, []byte("v"), keys...)
		}
		c := cleaner.New(cleaner.Options{MaxKeys: 2500, MaxStateBytes: 8 << 10, Now: b.store.opts.Now, Log: b.store.log})
		for range 5 {
			time.Sleep(3 * time.Millisecond)
			b.store.compact(t.Context(), c)
			require.LessOrEqual(t, b.store.logs.CompactionStateBytes(), int64(4<<10))
		}
		require.Equal(t, want, b.visible(p))
		require.True(t, b.base(p).Exists())
	})
}

func TestRetentionBytesCountsWhatConsumersSee(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format, "cleanup.policy", "compact,delete", "retention.bytes", "450000", "max.compaction.lag.ms", "9223372036854775807")
		b.put(p, make([]byte, 100_000), "a")
		b.put(p, make([]byte, 100_000), "b")
		b.churn(p)
		b.retain()
		b.rewrite(p)
		require.Equal(t, "a@0 b@1 hot@28", b.keys(p))
		for _, key := range []string{"c", "d", "e"} {
			b.put(p, make([]byte, 100_000), key)
		}
		b.compact()
		require.Equal(t, "b@1 hot@28 c@29 d@30 e@31", b.keys(p), "at least the limit is retained")
		require.EqualValues(t, 1, b.start(p))
	})
}

func TestBaseExpires(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format, "cleanup.policy", "compact,delete", "retention.ms", "3600000")
		topic := b.listed(p)
		b.put(p, []byte("v"), "old")
		b.churn(p)
		b.rewrite(p)
		later := func(d time.Duration) {
			now := func() time.Time { return time.Now().Add(d) }
			b.store.compact(t.Context(), cleaner.New(cleaner.Options{MaxKeys: 100, MaxStateBytes: 1 << 20, Now: now, Log: b.store.log}))
		}
		later(59 * time.Minute)
		require.Equal(t, "old@0 hot@27", b.keys(p))
		b.set(p, "cleanup.policy", "delete")
		b.reopen()
		require.Equal(t, "old@0 hot@27", b.keys(p))
		later(61 * time.Minute)
		require.EqualValues(t, 28, b.start(p))
		require.Zero(t, b.base(p))
		_, bases := b.stored(topic)
		require.Empty(t, bases)
	})
}

func TestReadersOutlastRewrites(t *testing.T) {
	eachRewritten(t, func(t *testing.T, b *box, format string) {
		p := b.createRewritten("t", format)
		b.put(p, []byte("v"), "first")
		var readers sync.WaitGroup
		done := make(chan struct{})
		defer readers.Wait()
		defer close(done)
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(time.Millisecond):
				}
				batches, bounds, err := b.read(p, 0, 100)
				first, _, _ := record.Parse(batches)
				if !assert.NoError(t, err) || !assert.Zero(t, bounds.Start) || !assert.Contains(t, string(first.Bytes), "first") {
					return
				}
			}
		})
		for range 4 {
			b.churn(p)
			b.rewrite(p)
		}
	})
}

func TestMirrorIsRewritten(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.ClusterVersion()}, func(t *testing.T, start iggytest.Start) {
		const source = "cluster/topic"
		b := newBox(t, start(t, iggytest.NoFsync()))
		p := b.createRewritten("t", "batch", mirror.SourceConfig, source)
		for i, key := range []string{"trimmed", "first", "hot", "hot", "hot"} {
			end := int64(i) * 1000
			batch := recordtest.New(recordtest.Record{Key: []byte(key), Value: []byte("v")})
			batch.BaseOffset = end + 999
			gap, _, err := record.Parse(mirror.AppendGap(nil, end, batch.BaseOffset))
			require.NoError(t, err)
			in := backend.Import{Partition: p, Source: source, ExpectedEnd: end, Batches: []record.Batch{gap, batch.Batch(t)}, LogStart: min(end, 1500)}
			require.NoError(t, b.store.Import(t.Context(), []backend.Import{in})[0].Err)
			if i >= 3 {
				b.rewrite(p)
				require.Equal(t, end+1000, b.base(p).Cut)
				b.killGateway()
			}
		}
		require.EqualValues(t, 1500, b.start(p))
		require.Equal(t, "first@1999 hot@4999", b.keys(p))
	})
}

func TestRewritesOnACluster(t *testing.T) {
	t.Parallel()
	iggytest.EachCluster(t, func(t *testing.T, c iggytest.Cluster) {
		b := newBox(t, seeds{address: c.Address()})
		p := b.createRewritten("t", "batch")
		b.put(p, []byte("v"), "first")
		for _, want := range []string{"first@0 hot@27", "first@0 hot@54"} {
			b.churn(p)
			b.rewrite(p)
			b.reopen()
			require.Equal(t, want, b.keys(p))
		}
	})
}
