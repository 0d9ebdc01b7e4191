package embedded_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

// The limit of these tests holds exactly 100 batches.
const (
	limitBatch = 12_000
	limitBytes = 100 * limitBatch
)

// limitBox is a store with a size limit, in virtual time.
type limitBox struct {
	*box
	logs *observer.ObservedLogs
}

func withLimit(t *testing.T, files vfs.FS, limit string, test func(*testing.T, limitBox)) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		b := limitBox{&box{TB: t, fs: files, cfg: withoutSync(), opts: embedded.Options{Log: zap.New(core)}}, logs}
		b.cfg.Dir, b.cfg.SizeLimit = "/data", limit
		b.cfg.Compaction.Interval = time.Hour
		b.open()
		defer b.close()
		synctest.Wait()
		test(t, b)
	})
}

func limitTest(t *testing.T, test func(*testing.T, limitBox)) {
	t.Parallel()
	withLimit(t, memdisk.New(1<<30), fmt.Sprint(limitBytes), test)
}

// batchAt returns a batch of limitBatch bytes, whose timestamp is a time from now.
func batchAt(fromNow time.Duration) recordtest.Batch {
	return recordtest.Values(strings.Repeat("x", limitBatch-72)).At(time.Now().Add(fromNow).UnixMilli())
}

// repeat calls write n times, and lets the store react to each.
func repeat(n int, write func()) {
	for range n {
		write()
		time.Sleep(time.Millisecond)
	}
}

// fill appends n batches to each partition in turn.
func (b *box) fill(n int, ps ...backend.Partition) {
	repeat(n, func() {
		for _, p := range ps {
			require.NoError(b, appendOne(b.store, p, batchAt(0)).Err)
		}
	})
}

// newTopics returns the partitions of n new topics.
func (b limitBox) newTopics(n int) (ps []backend.Partition) {
	for i := range n {
		ps = append(ps, newTopic(b.box, fmt.Sprint("t", i)))
	}
	return ps
}

// kept returns the number of batches in partitions.
func (b *box) kept(ps ...backend.Partition) (n int) {
	for _, p := range ps {
		bounds, err := b.store.Bounds(b.Context(), p)
		require.NoError(b, err)
		n += int(bounds.End - bounds.Start)
	}
	return n
}

// limitMetric returns a metric after the next check.
func (b *box) limitMetric(name string) int {
	time.Sleep(5 * time.Second)
	registry := prometheus.NewRegistry()
	registry.MustRegister(b.store.LimitMetrics())
	families, err := registry.Gather()
	require.NoError(b, err)
	for _, f := range families {
		if f.GetName() == "kafka_gateway_size_limit_"+name {
			return int(f.Metric[0].GetGauge().GetValue() + f.Metric[0].GetCounter().GetValue())
		}
	}
	require.Fail(b, "no such metric", name)
	return 0
}

func (b limitBox) logged(text string) []observer.LoggedEntry {
	return b.logs.FilterMessageSnippet(text).All()
}

func (b limitBox) restartWith(limit any) {
	b.cfg.SizeLimit = fmt.Sprint(limit)
	b.reopen()
	synctest.Wait()
}

func TestNoSizeLimitByDefault(t *testing.T) {
	t.Parallel()
	withLimit(t, memdisk.New(1<<30), embedded.DefaultConfig().SizeLimit, func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t")
		b.fill(200, p)
		require.Equal(t, 200, b.kept(p))
		require.Len(t, b.store.SegmentFiles(p), 1)
		require.Empty(t, b.logged("size_limit"))

		b.cfg.SizeLimit = "80"
		require.ErrorContains(t, b.cfg.Validate(), `storage.size_limit: "80" is below 1MiB`)
	})
}

func TestSizeLimitDeletesTheOldestSegments(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		idle := newTopic(b.box, "idle")
		older, busy := newTopic(b.box, "older"), newTopic(b.box, "busy")
		b.fill(2, idle)
		b.fill(48, older)
		b.fill(50, busy)
		require.Equal(t, limitBytes, b.limitMetric("used_bytes"))
		require.Equal(t, limitBytes, b.limitMetric("bytes"))
		require.Equal(t, 100, b.kept(idle, older, busy), "the limit itself is allowed")
		require.Empty(t, b.logged("size_limit"))

		b.fill(2, busy)
		require.Equal(t, 3*limitBatch, b.limitMetric("deleted_bytes_total"))
		require.Equal(t, []int{2, 45, 52}, []int{b.kept(idle), b.kept(older), b.kept(busy)}, "a small topic keeps its records")
		b.fill(20, busy)
		require.InDelta(t, 25, b.kept(older), 2)
		require.Equal(t, 72, b.kept(busy))

		for range 200 { // faster than the periodic check
			b.fill(1, busy)
			require.InDelta(t, 99, b.kept(idle, older, busy), 3)
		}
		require.Equal(t, 322*limitBatch, b.limitMetric("deleted_bytes_total")+b.kept(idle, older, busy)*limitBatch)
		require.Equal(t, b.kept(idle, older, busy)*limitBatch, b.limitMetric("used_bytes"))
		require.Zero(t, b.limitMetric("unmet"))
		usage, _ := b.fs.GetDiskUsage("")
		require.Less(t, usage.UsedBytes, uint64(limitBytes*11/10), "the files are gone")
	})
}

func TestSizeLimitLogsEveryDeletionOnceAMinute(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t", "segment.ms", "1")
		began := time.Now()
		b.fill(200, p)
		require.Len(t, b.logged("has deleted"), 1)
		time.Sleep(65 * time.Second)
		lines := b.logged("has deleted")
		require.Len(t, lines, 2)
		first, second := lines[0].ContextMap(), lines[1].ContextMap()
		require.Equal(t, "t", second["topic"])
		require.EqualValues(t, 100*limitBatch, first["bytes"].(int64)+second["bytes"].(int64))
		require.EqualValues(t, 50, first["segments"].(int64)+second["segments"].(int64))
		require.WithinDuration(t, began.Add(99*time.Millisecond), second["newest"].(time.Time), 0)

		b.fill(10, p)
		b.close()
		require.Len(t, b.logged("has deleted"), 3, "a shutdown logs the rest")
	})
}

// With segments of 1 GiB, each partition would have only an active one.
func TestSizeLimitKeepsTheNewestOfEveryPartition(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		ps := b.newTopics(5)
		quiet := newTopic(b.box, "quiet")
		b.fill(20, ps...)
		for range 40 {
			b.fill(1, ps...)
			for _, p := range ps {
				require.InDelta(t, 20, b.kept(p), 6)
				require.Less(t, len(b.store.SegmentFiles(p)), 12, "only the largest segments are sealed")
			}
		}
		require.Empty(t, b.store.SegmentFiles(quiet))
	})
}

func TestSizeLimitProtectsTopics(t *testing.T) {
	t.Parallel()
	for name, configs := range map[string][]string{
		"compacted":       {"cleanup.policy", "compact"},
		"unlimited":       {"retention.ms", "-1"},
		"largest":         {"retention.ms", "9223372036854775807"},
		"century":         {"retention.ms", "3153600000000"},
		"limited-by-size": {"retention.ms", "-1", "retention.bytes", "1000000000"},
		"_schemas":        nil,
		"__internal":      nil,
		"state":           nil,
		"mirror":          {"mirror.source", "s"},
	} {
		t.Run(name, func(t *testing.T) {
			limitTest(t, func(t *testing.T, b limitBox) {
				b.store.KeepSpaceFor("state")
				p, busy := newTopic(b.box, name, configs...), newTopic(b.box, "busy")
				if name == "mirror" {
					repeat(30, func() { require.NoError(t, b.importAt(p, b.end(p), batchAt(0))) })
				} else {
					b.fillKeys(30, 30, p)
				}
				b.fill(150, busy)
				require.Equal(t, 30, b.kept(p))
				require.LessOrEqual(t, b.kept(p, busy), 101, "they count towards the limit")
			})
		})
	}
}

func TestSizeLimitThatCannotBeMet(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		forever, busy := newTopic(b.box, "forever", "retention.ms", "-1"), newTopic(b.box, "busy")
		b.fill(110, forever)
		require.Len(t, b.logged("cannot be met: too much is in"), 1)
		b.fill(10, busy)
		for range 50 {
			b.fill(1, busy)
			require.InDelta(t, 10, b.kept(busy), 2, "a tenth of the limit stays")
		}
		require.Equal(t, 1, b.limitMetric("unmet"))

		require.NoError(t, b.store.DeleteTopic(t.Context(), forever.Topic))
		require.Zero(t, b.limitMetric("unmet"))
		time.Sleep(3 * time.Minute)
		require.Len(t, b.logged("cannot be met"), 1)
		require.Len(t, b.logged("is met again"), 1)
	})
}

func TestSizeLimitWaitsForAnOpenTransaction(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t")
		b.fill(30, p)
		transact(b.box, p, batchAt(0).From(7, 0, 0))
		b.fill(120, p)
		require.InDelta(t, 130, b.kept(p), 9)
		require.Equal(t, 1, b.limitMetric("unmet"))
		mark(b.box, p, 7, 0, commitMarker)
		require.Zero(t, b.limitMetric("unmet"))
		require.LessOrEqual(t, b.kept(p), 100)
	})
}

func TestSizeLimitDeletesExpiredRecordsFirst(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		old, expired := newTopic(b.box, "old"), newTopic(b.box, "expired", "retention.ms", "1000")
		b.fill(50, old)
		b.fill(50, expired)
		time.Sleep(2 * time.Second)
		b.fill(10, old)
		require.Zero(t, b.limitMetric("deleted_bytes_total"))
		require.Equal(t, []int{60, 0}, []int{b.kept(old), b.kept(expired)})
	})
}

func TestSizeLimitGoesByTheTimeOfWriting(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		future := newTopic(b.box, "future", "message.timestamp.after.max.ms", "9999999999")
		current, backfilled := newTopic(b.box, "current"), newTopic(b.box, "backfilled")
		repeat(40, func() { require.NoError(t, appendOne(b.store, future, batchAt(time.Hour)).Err) })
		b.fill(40, current)
		repeat(40, func() { require.NoError(t, appendOne(b.store, backfilled, batchAt(-time.Hour)).Err) })
		require.Equal(t, []int{40, 40}, []int{b.kept(current), b.kept(backfilled)})
		require.LessOrEqual(t, b.kept(future), 21)
	})
}

func TestSizeLimitOnAnExistingStore(t *testing.T) {
	t.Parallel()
	withLimit(t, memdisk.New(1<<30), "", func(t *testing.T, b limitBox) {
		older, newer := newTopic(b.box, "older", "segment.ms", "1"), newTopic(b.box, "newer", "segment.ms", "1")
		b.fill(100, older)
		b.fill(60, newer)
		b.restartWith(limitBytes)
		require.Equal(t, []int{40, 60}, []int{b.kept(older), b.kept(newer)})
		b.restartWith("")
		require.Equal(t, 40, b.kept(older))
	})
}

func TestSizeLimitAndTheVolume(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files        vfs.FS
		limit, unmet string
		bytes, kept  int
	}{
		"a share":                {memdisk.New(50 * limitBytes), "2%", "", limitBytes, 100},
		"a share of the unknown": {vfs.NewMem(), "2%", "does not report its size", 0, 110},
		"bytes of the unknown":   {vfs.NewMem(), fmt.Sprint(limitBytes), "", limitBytes, 100},
		"more than fits":         {memdisk.New(50 * limitBytes), "98%", "will be full first", 49 * limitBytes, 110},
		"what just fits":         {memdisk.New(34<<20 + limitBytes), fmt.Sprint(limitBytes), "", limitBytes, 100},
	} {
		t.Run(name, func(t *testing.T) {
			withLimit(t, c.files, c.limit, func(t *testing.T, b limitBox) {
				p := newTopic(b.box, "t", "segment.ms", "1")
				b.fill(110, p)
				time.Sleep(time.Minute)
				require.Equal(t, c.bytes, b.limitMetric("bytes"))
				require.Equal(t, c.kept, b.kept(p))
				require.Len(t, b.logged("cannot be met"), b.limitMetric("unmet"))
				require.Equal(t, c.unmet != "", len(b.logged("cannot be met")) == 1)
				for _, line := range b.logged("cannot be met") {
					require.Contains(t, line.Message, c.unmet)
				}
			})
		})
	}
}

// Each partition's deletion waits for the volume. The limit holds only if those waits overlap.
func TestSizeLimitOnASlowVolume(t *testing.T) {
	t.Parallel()
	for removal, keepsUp := range map[time.Duration]bool{200 * time.Millisecond: true, 10 * time.Second: false} {
		files := errorfs.Wrap(memdisk.New(1<<30), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRemove && strings.Contains(op.Path, "/topics/") {
				time.Sleep(removal)
			}
			return nil
		}))
		withLimit(t, files, fmt.Sprint(2*limitBytes), func(t *testing.T, b limitBox) {
			// The busy topic is protected, because an append that waited for a deletion's lock would stop the virtual time.
			ps, busy := b.newTopics(48), newTopic(b.box, "busy", "retention.ms", "-1")
			b.fill(4, ps...)
			for range 80 { // 20 batches a second, each of which displaces one of another partition
				b.fill(1, busy)
				time.Sleep(50 * time.Millisecond)
			}
			if keepsUp {
				require.LessOrEqual(t, b.kept(ps...)+b.kept(busy), 215)
			} else {
				require.Greater(t, b.limitMetric("used_bytes"), 2*limitBytes, "during a long check")
			}
			time.Sleep(2 * time.Minute)
			require.Equal(t, keepsUp, len(b.logged("records arrive faster")) == 0)
			require.Zero(t, b.limitMetric("unmet"))
		})
	}
}

func TestSizeLimitOnAFailingVolume(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		v.cfg.SizeLimit = fmt.Sprint(limitBytes)
		v.remount()
		p := newTopic(v.box, "t", "flush.messages", "1")
		v.fill(100, p)
		v.fault.Store(new(errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRemove && strings.HasSuffix(op.Path, ".log") && !strings.Contains(op.Path, "/meta/") {
				return syscall.EIO
			}
			return nil
		})))
		v.fill(50, p)
		require.Equal(t, 1, v.logs.FilterMessageSnippet("cannot apply storage.size_limit").Len())
		v.fault.Store(nil)
		deleted := v.limitMetric("deleted_bytes_total")
		require.NoError(t, v.store.Reopen())
		require.Equal(t, deleted, v.limitMetric("deleted_bytes_total"), "the count outlives a reopening")

		before := v.kept(p)
		require.InDelta(t, 94, before, 7)
		v.remount()
		require.Equal(t, before, v.kept(p))
		require.EqualValues(t, 150, v.end(p))
	})
}
