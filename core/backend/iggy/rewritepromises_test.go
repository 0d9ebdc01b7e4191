package iggy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/tier"
)

const noDeadline = "9223372036854775807"

// timedTopic is a rewritten topic on a fake Iggy, in a synctest bubble.
type timedTopic struct {
	*wideTopic
	iggy    *iggytest.Standin
	p       backend.Partition
	cleaner *cleaner.Cleaner
}

func inVirtualTime(t *testing.T, format string, configs []string, test func(*timedTopic)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWideTopic(t, 1, nil)
		test(&timedTopic{w, w.server.(*iggytest.Standin), w.createRewritten("state", format, configs...), w.store.newCleaner()})
	})
}

// round lets some time pass, and runs the cleaner.
func (r *timedTopic) round(after time.Duration) {
	time.Sleep(after)
	r.store.compact(r.Context(), r.cleaner)
}

func (r *timedTopic) restartGateway() {
	r.restart()
	r.cleaner = r.store.newCleaner()
}

func noise(size int) []byte {
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	return value
}

func TestReplacedBaseIsErasedAlthoughIggyStopsDuringItsDeletion(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "batch", nil, func(r *timedTopic) {
		r.put(r.p, []byte("secret"), "person")
		r.put(r.p, []byte("v"), "hot", "hot")
		r.round(time.Second)
		r.put(r.p, nil, "person")
		r.iggy.StallRemovals()
		r.round(time.Second)
		r.iggy.Kill()
		r.iggy.Start()
		r.restartGateway()
		r.round(time.Second)
		require.False(r, r.iggy.Contains("secret"))
		_, bases := r.stored(r.listed(r.p))
		require.Len(r, bases, 1)
		require.Equal(r, "hot@2 person@3", r.keys(r.p))
	})
}

func TestCopyIsGivenUpBeforeItFillsTheDisk(t *testing.T) {
	t.Parallel()
	configs := []string{"max.compaction.lag.ms", noDeadline, "iggy.rewrite", "false", "min.cleanable.dirty.ratio", "0.01"}
	inVirtualTime(t, "record", configs, func(r *timedTopic) {
		for i := range 8 {
			r.put(r.p, noise(500_000), fmt.Sprint("cold ", i))
		}
		for range 20 {
			r.put(r.p, noise(2000), slices.Repeat([]string{"hot"}, 200)...)
		}
		r.round(time.Second)
		r.restartGateway() // so only the mean size of the records is known
		r.set(r.p, topicconfig.Rewrite, "true")
		r.iggy.LimitDisk(50<<20, 3<<20)
		for range 3 {
			r.round(time.Second)
		}
		require.False(r, r.iggy.Full())
		require.Contains(r, r.part(r.p).Cleanup().Detail, "has given up")
		_, bases := r.stored(r.listed(r.p))
		require.Empty(r, bases)

		r.meter.take(0)
		r.round(2 * time.Minute)
		require.Zero(r, r.meter.take(0).polls, "it does not try again with the same space")
		r.iggy.LimitDisk(50<<20, 6<<20)
		r.round(2 * time.Minute)
		require.EqualValues(r, 9, r.base(r.p).Records)
	})
}

func TestDeadlineSurvivesRestarts(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"batch", "record"} {
		inVirtualTime(t, format, []string{"min.compaction.lag.ms", "10000", "max.compaction.lag.ms", "12000"}, func(r *timedTopic) {
			r.put(r.p, []byte("secret"), "person")
			r.put(r.p, nil, "person")
			r.churn(r.p) // the record format erases only full segments
			for range (12 + 10 + 2*3) / 3 {
				r.put(r.p, []byte("v"), "hot")
				r.restartGateway()
				r.round(3 * time.Second)
			}
			require.False(r, r.iggy.Contains("secret"), format)
		})
	}
}

func TestStoredMeasurementIsVoidAfterALoss(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "batch", []string{"min.compaction.lag.ms", "10000", "max.compaction.lag.ms", "12000"}, func(r *timedTopic) {
		r.put(r.p, []byte("v"), "hot", "hot")
		time.Sleep(time.Minute)
		r.put(r.p, []byte("v"), "lost")
		r.round(time.Second)
		recall := func() *cleaner.Measured {
			m, err := r.part(r.p).ForRewrites().Recall(r.Context())
			require.NoError(r, err)
			return m
		}
		require.Equal(r, r.part(r.p).Cleanup().Measured.End, recall().Sample.End)

		r.close()
		r.iggy.Stop()
		require.NoError(r, r.iggy.Lose(r.cfg.Stream, "state", 0, 1))
		r.iggy.Start()
		r.restartGateway()
		_, err := r.store.AcceptLoss(r.Context(), r.p, "test")
		require.NoError(r, err)
		r.churn(r.p)
		require.Less(r, int64(r.part(r.p).Cleanup().Measured.End), int64(1+9), "the log has that position again")
		require.Nil(r, recall())
	})
}

func TestOverdueErasureIsReported(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "batch", nil, func(r *timedTopic) {
		r.put(r.p, []byte("v"), "hot", "hot")
		r.transact(r.p, 0, "k", "open")
		for range 4 {
			r.round(10 * time.Second)
		}
		require.Empty(r, r.part(r.p).Cleanup().Problem)
		for range 4 {
			r.round(30 * time.Second)
		}
		require.EqualValues(r, cleaner.Overdue, r.part(r.p).Cleanup().Problem)
		r.endTransaction(r.p, true)
		r.round(time.Second)
		require.Empty(r, r.part(r.p).Cleanup().Problem)
	})
}

func TestExpiredValueIsErasedByTheDeadline(t *testing.T) {
	t.Parallel()
	configs := []string{"cleanup.policy", "compact,delete", "retention.ms", "15000", "max.compaction.lag.ms", "20000"}
	for _, inBase := range []bool{false, true} {
		inVirtualTime(t, "batch", configs, func(r *timedTopic) {
			r.put(r.p, []byte("secret"), "person")
			if inBase {
				r.churn(r.p)
				r.round(time.Second)
				require.True(r, r.base(r.p).Exists())
			}
			r.put(r.p, nil, "person")
			for i := range 23 {
				r.put(r.p, []byte("v"), fmt.Sprint(i))
				r.round(time.Second)
			}
			require.False(r, r.iggy.Contains("secret"), "in a base: %v", inBase)

			for range 3 {
				r.round(time.Minute)
			}
			idle := r.base(r.p)
			r.round(time.Minute)
			require.Equal(r, idle, r.base(r.p), "nothing is left to erase")
		})
	}
}

func TestRecordsOfABaseExpireOneByOne(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "record", []string{"cleanup.policy", "compact,delete", "retention.ms", "30000"}, func(r *timedTopic) {
		r.put(r.p, []byte("v"), "old")
		time.Sleep(25 * time.Second)
		r.put(r.p, []byte("v"), "hot", "hot")
		r.round(time.Second)
		require.EqualValues(r, 2, r.base(r.p).Records)
		r.round(5 * time.Second)
		require.Equal(r, "hot@2", r.keys(r.p))
	})
}

func TestLargeBaseHasFewSegments(t *testing.T) {
	t.Parallel()
	tier.Long(t)
	inVirtualTime(t, "batch", nil, func(r *timedTopic) {
		value := noise(1_000_000)
		for i := range 140 {
			r.put(r.p, value, fmt.Sprint(i%139))
		}
		r.round(time.Second)
		segments := func(name fmt.Stringer) uint32 {
			details, err := r.store.server.Topic(r.Context(), driver.Topic{Stream: r.listed(r.p).BaseStream(), Name: name.String()})
			require.NoError(r, err)
			return details.Partitions[0].SegmentsCount
		}
		require.LessOrEqual(r, segments(r.base(r.p).Name), uint32(5))
		underestimated, err := r.part(r.p).ForRewrites().Copy(r.Context(), r.part(r.p).ForCleaner().State(), 1, compaction.NewThrottle(0))
		require.NoError(r, err)
		require.EqualValues(r, 2, segments(underestimated.Name))
	})
}

func TestDoctorCountsOpenFilesOfIggy09(t *testing.T) {
	t.Parallel()
	b := newBox(t, iggytest.StandIn(t, iggytest.At(iggytest.V09)))
	require.Empty(t, b.advice("open_files"))
	b.makeTopic(250)
	require.NotEmpty(t, b.advice("open_files"))
}

func TestOneListServesARoundOfRewrites(t *testing.T) {
	t.Parallel()
	lists := func(partitions int32) (n int64) {
		synctest.Test(t, func(t *testing.T) {
			w := newWideTopic(t, partitions, map[string]string{"iggy.format": "batch", "cleanup.policy": "compact", "max.compaction.lag.ms": "1", "segment.bytes": "1048576"})
			for range 2 {
				w.fill(2, 1, 10)
				time.Sleep(time.Second)
				w.meter.take(0)
				w.store.compact(t.Context(), w.store.newCleaner())
				n = w.meter.take(0).lists
			}
			require.EqualValues(t, 2, w.base(w.ids[partitions-1]).Name.Serial)
			_, bases := w.stored(w.listed(w.ids[0]))
			require.Len(t, bases, int(partitions))
		})
		return n
	}
	require.Equal(t, lists(1), lists(8))
}

func TestRewritingIsRefusedWithTooManyPartitions(t *testing.T) {
	t.Parallel()
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const tooMany = 4001
		compacted := map[string]string{"iggy.format": "batch", "cleanup.policy": "compact"}
		w := newWideTopic(t, 1, compacted)
		require.ErrorContains(t, w.store.GrowTopic(t.Context(), w.ids[0].Topic, tooMany), "at most 4000 partitions")
		_, err := w.store.CreateTopic(t.Context(), backend.NewTopic{Name: "wide", Partitions: tooMany, Overrides: topicconfig.WithRewrite(compacted)})
		require.ErrorContains(t, err, "at most 4000 partitions")

		wide, err := w.store.CreateTopic(t.Context(), backend.NewTopic{Name: "wide", Partitions: tooMany, Overrides: compacted})
		require.NoError(t, err)
		require.False(t, wide.Config.Rewrite)
		err = w.store.AlterTopic(t.Context(), wide.ID, func(o map[string]string) (map[string]string, error) { return topicconfig.WithRewrite(o), nil })
		require.ErrorContains(t, err, "at most 4000 partitions")
	})
}

func TestRewritingIsNotTheDefaultOnACluster(t *testing.T) {
	t.Parallel()
	b := newBox(t, seeds{address: iggytest.FakeCluster(t).Address()})
	rewritten := func(name string) bool {
		return b.cached(b.create(name, "cleanup.policy", "compact", topicconfig.Format, topicconfig.FormatBatch)).Info.Config.Rewrite
	}
	require.False(t, rewritten("auto"))
	require.NotEmpty(t, b.advice("rewrite"))
	b.cfg.Compaction.Rewrite = string(catalog.RewriteAlways)
	b.reopen()
	require.True(t, rewritten("always"))
}

func TestPinIsSyncedWhereTheServerCan(t *testing.T) {
	t.Parallel()
	for _, v := range []iggytest.Version{iggytest.V09, iggytest.V010} {
		b := newBox(t, iggytest.StandIn(t, iggytest.At(v)))
		b.createNative(b.cfg.Stream, "native")
		b.create("t")
		for name, unsynced := range map[string]bool{"native": true, "t": false} {
			details, err := b.store.server.Topic(t.Context(), driver.Topic{Stream: b.cfg.Stream, Name: name})
			require.NoError(t, err)
			require.Equal(t, unsynced, details.UnsyncedOffsets, "%s on %s", name, v)
		}
	}
}

func TestEncryptedRecordsAreNeverCopiedToPlaintext(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t)
	earlier := b.createRewritten("earlier", "batch") // stands for a topic of a release that did not encrypt bases
	server.EncryptStream(b.cfg.Stream)
	p := b.createRewritten("t", "batch")
	encrypted, err := b.store.server.Capabilities().Encryption.Encrypted(t.Context(), b.listed(p).BaseStream())
	require.NoError(t, err)
	require.True(t, encrypted)

	b.put(earlier, []byte("v"), "hot", "hot")
	b.churn(p)
	b.rewrite(p)
	_, bases := b.stored(b.listed(earlier))
	require.Empty(t, bases)
	c := b.store.newCleaner()
	for range 3 {
		b.store.compact(t.Context(), c)
	}
	require.Contains(t, b.advice("behind"), "its stream is encrypted")
}
