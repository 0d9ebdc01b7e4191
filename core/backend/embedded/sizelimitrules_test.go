package embedded_test

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/tier"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

// beforeLimit runs a test on a store that has no limit yet, so that each partition gets one large segment.
func beforeLimit(t *testing.T, test func(*testing.T, limitBox)) {
	t.Parallel()
	withLimit(t, memdisk.New(1<<30), "", test)
}

// requireReadable reads a partition that has one record for each offset.
func (b *box) requireReadable(p backend.Partition) {
	records, unreadable := consume(b, p)
	require.Empty(b, unreadable)
	require.Len(b, records, b.kept(p))
	noOrphans(b, p)
}

func (b *box) requireUnmet(because string) {
	b.Helper()
	require.Equal(b, 1, b.limitMetric("unmet"))
	cause, unmet := b.store.UnmetLimit()
	require.True(b, unmet)
	require.Contains(b, cause.Message, because)
	require.NotEmpty(b, cause.Remedy)
}

// fillKeys appends n batches of about limitBatch bytes, which repeat a number of keys.
func (b *box) fillKeys(n, keys int, p backend.Partition) {
	repeat(n, func() {
		put(b, p, pairs(time.Now().UnixMilli(), fmt.Sprintf("%d=%s", int(b.end(p))%keys, strings.Repeat("x", limitBatch-80))))
	})
}

func TestSizeLimitCutsSegmentsFromBeforeIt(t *testing.T) {
	t.Parallel()
	withLimit(t, vfs.NewMem(), "", func(t *testing.T, b limitBox) {
		idle, ps := newTopic(b.box, "idle"), b.newTopics(3)
		b.fill(60, idle)
		b.fill(100, ps...)
		for _, batches := range []int{330, 160, 100} {
			b.restartWith(batches * limitBatch)
			require.Zero(t, b.limitMetric("unmet"))
			require.InDelta(t, batches*97/100, b.kept(idle)+b.kept(ps...), float64(batches)*0.035)
			require.InDelta(t, batches*13/100, b.kept(idle), float64(batches)*0.035, "the oldest go first, down to a tenth")
			for _, p := range ps {
				require.InDelta(t, b.kept(ps...)/3, b.kept(p), float64(batches)/16)
				b.requireReadable(p)
			}
		}
		b.close()
		report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
		require.NoError(t, err)
		require.Empty(t, report.Problems)
	})
}

func TestSizeLimitFreesObsoletePartsOfSegmentsFirst(t *testing.T) {
	beforeLimit(t, func(t *testing.T, b limitBox) {
		old, trimmed := newTopic(b.box, "old"), newTopic(b.box, "trimmed")
		expiring := newTopic(b.box, "expiring", "retention.ms", "60000")
		b.fill(50, old, trimmed, expiring)
		time.Sleep(2 * time.Minute)
		b.fill(20, trimmed, expiring)
		require.NoError(t, errorOf(b.store.DeleteRecords(t.Context(), trimmed, 50)))
		b.restartWith(limitBytes)
		require.Equal(t, 90*limitBatch, b.limitMetric("used_bytes"))
		require.Zero(t, b.limitMetric("deleted_bytes_total"))
		require.Equal(t, []int{50, 20, 20}, []int{b.kept(old), b.kept(trimmed), b.kept(expiring)})
	})
}

func TestSizeLimitCompactsFirst(t *testing.T) {
	beforeLimit(t, func(t *testing.T, b limitBox) {
		old := newTopic(b.box, "old")
		table, windows := newTopic(b.box, "table", "cleanup.policy", "compact"), newTopic(b.box, "windows", "cleanup.policy", "compact,delete")
		b.fill(70, old)
		put(b.box, windows, pairs(time.Now().UnixMilli(), "first=1"))
		for range 2 { // before the limit, and under it
			b.fillKeys(150, 3, table)
			b.fillKeys(150, 3, windows)
			b.restartWith(limitBytes)
			require.LessOrEqual(t, b.limitMetric("used_bytes"), limitBytes)
			require.Equal(t, 70, b.kept(old))
			require.Len(t, newest(t, b.store, windows), 4)
		}
	})
}

func TestSizeLimitAfterCompactionHasMergedSegments(t *testing.T) {
	beforeLimit(t, func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t", "cleanup.policy", "compact,delete", "segment.ms", "10")
		b.fillKeys(150, 1000, p)
		b.store.Compact()
		require.Len(t, b.store.SegmentFiles(p), 2)
		b.restartWith(limitBytes)
		for range 10 {
			require.Zero(t, b.limitMetric("unmet"))
			require.InDelta(t, 97, b.kept(p), 4)
			b.fillKeys(20, 1000, p)
		}
	})
}

func TestSizeLimitDoesNotWaitForTheCompactionLag(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		table, busy := newTopic(b.box, "table", "cleanup.policy", "compact", "min.compaction.lag.ms", "3600000"), newTopic(b.box, "busy")
		b.fillKeys(50, 1, table)
		b.fill(100, busy)
		require.LessOrEqual(t, b.limitMetric("used_bytes"), limitBytes)
		b.requireReadable(table)
	})
}

func TestSizeLimitWithLargeBatches(t *testing.T) {
	limitTest(t, func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t")
		repeat(10, func() {
			put(b.box, p, recordtest.Values(strings.Repeat("x", 30*limitBatch)).At(time.Now().UnixMilli()))
		})
		require.Zero(t, b.limitMetric("unmet"))
		require.Equal(t, 3, b.kept(p))
	})
}

func TestMistypedSizeLimitDeletesNothing(t *testing.T) {
	beforeLimit(t, func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t")
		b.fill(900, p)
		b.restartWith(limitBytes)
		b.fill(10, p)
		b.requireUnmet("mistyped")
		require.Equal(t, 910, b.kept(p))
		require.Len(t, b.store.SegmentFiles(p), 2)

		b.restartWith(3 * limitBytes)
		b.restartWith(limitBytes)
		require.InDelta(t, 97, b.kept(p), 3, "the remedy works")
	})
}

func TestSizeLimitOnAMirror(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ atSource, promoted int }{
		"the source has the same limit": {100, 100},
		"it has a larger one":           {300, 100},
		"the mirror's is mistyped":      {900, 900},
	} {
		t.Run(name, func(t *testing.T) {
			limitTest(t, func(t *testing.T, b limitBox) {
				p := newTopic(b.box, "t", "mirror.source", "s")
				repeat(c.atSource+200, func() {
					require.NoError(t, b.importAt(p, b.end(p), batchAt(0)))
					trim := backend.Import{Partition: p, Source: "s", ExpectedEnd: b.end(p), LogStart: b.end(p) - int64(c.atSource)}
					require.NoError(t, b.store.Import(t.Context(), []backend.Import{trim})[0].Err)
				})
				require.Equal(t, c.atSource, b.kept(p))
				require.InEpsilon(t, c.atSource*limitBatch, b.limitMetric("used_bytes"), 0.07)
				require.Equal(t, c.atSource > 100, b.limitMetric("unmet") == 1)
				require.NoError(t, b.promote(p))
				time.Sleep(6 * time.Second)
				require.InDelta(t, c.promoted, b.kept(p), 6)
			})
		})
	}
}

// leaveFree writes another program's file.
func (b *box) leaveFree(name string, bytes uint64) {
	usage, err := b.fs.GetDiskUsage("")
	require.NoError(b, err)
	file, err := b.fs.Create(name, vfs.WriteCategoryUnspecified)
	require.NoError(b, err)
	require.NoError(b, errorOf(file.Write(make([]byte, usage.AvailBytes-bytes))))
	require.NoError(b, file.Close())
}

func TestSizeLimitBesideAnotherProgramsFiles(t *testing.T) {
	t.Parallel()
	const reserve = 32 << 20
	withLimit(t, memdisk.New(reserve+20*limitBytes), fmt.Sprint(4*limitBytes), func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t")
		b.leaveFree("/first", reserve+3*limitBytes+limitBytes/2)
		b.fill(800, p)
		require.Zero(t, b.limitMetric("unmet"))
		require.InDelta(t, 280, b.kept(p), 50)

		b.leaveFree("/second", reserve-4*limitBytes)
		time.Sleep(time.Minute)
		b.requireUnmet("volume will be full")
		require.InDelta(t, 195, b.kept(p), 10, "half of the limit stays")
		require.ErrorIs(t, appendOne(b.store, p, batchAt(0)).Err, backend.ErrStorage)
	})
}

// Wherever the cut of a segment is interrupted, the log keeps its newest records and its transactions.
func TestSizeLimitCutShort(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	mem := vfs.NewCrashableMem()
	taken := &snapshots{fs: mem}
	withLimit(t, errorfs.Wrap(mem, errorfs.InjectorFunc(taken.inject)), "", func(t *testing.T, b limitBox) {
		p := newTopic(b.box, "t")
		transact(b.box, p, batchAt(0).From(7, 0, 0))
		b.fill(3, p)
		transact(b.box, p, batchAt(0).From(7, 0, 1))
		mark(b.box, p, 7, 0, abortMarker)
		b.fill(1, p)
		transact(b.box, p, batchAt(0).From(8, 0, 0))
		b.restartWith("")
		record := func(on bool) {
			taken.mu.Lock()
			defer taken.mu.Unlock()
			taken.on = on
		}
		record(true)
		b.store.ApplyLimit(4*limitBatch + limitBatch/2)
		record(false)
		require.Equal(t, 5, b.kept(p))
		for _, one := range taken.all {
			b.close()
			b.fs = one.fs
			b.opts.BootID = func() string { return fmt.Sprint("boot ", one.percent) }
			b.open()
			require.EqualValues(t, 8, b.end(p), one.op)
			require.GreaterOrEqual(t, b.kept(p), 5, one.op)
			records, unreadable := consume(b.box, p)
			require.Empty(t, unreadable, one.op)
			require.GreaterOrEqual(t, len(records), b.kept(p)-1, one.op) // one offset is the marker's
			stable, err := b.store.Stable(t.Context(), p)
			require.NoError(t, err)
			require.EqualValues(t, 7, stable.LastStable, one.op)
			_, aborted := stable.AbortFinder()(7, 4)
			require.True(t, aborted, one.op)
			requireLostStart(b.box, p, 0, 0)
			noOrphans(b.box, p)
		}
	})
}

// A backup copies meta/ first. Its topics/ can then have a segment beside some of the pieces that were to replace it.
func TestBackupWhileASegmentIsSplit(t *testing.T) {
	t.Parallel()
	live := newBox(t, nil, withoutSync())
	p := newTopic(live, "t")
	live.fill(20, p)
	require.NoError(t, live.store.Tick())
	require.NoError(t, commitAt(live, p, 1))
	meta, before := contents(t, live.fs, "/data/meta"), contents(t, live.fs, "/data/topics")
	live.store.ApplyLimit(10 * limitBatch)
	live.fill(1, p)
	after := contents(t, live.fs, "/data/topics")
	files := live.store.SegmentFiles(p)
	unwritten := files[2 : len(files)-1]
	require.NotEmpty(t, unwritten)
	maps.DeleteFunc(after, func(name string, _ []byte) bool { return slices.Contains(unwritten, path.Base(name)) })

	live.opts.BootID = func() string { return "another machine" }
	b := restore(t, live, meta, before, after)
	for range 2 {
		records, unreadable := consume(b, p)
		require.Empty(t, unreadable)
		require.Equal(t, 21, len(records))
		b.reopen()
	}
}

func TestSharedLogIsErasedAfterASplit(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "cleanup.policy", "compact,delete", "max.compaction.lag.ms", "100")
		for _, text := range []string{"old", "old", "old", "secret", "public"} {
			put(v.box, p, smallBatch(text).At(time.Now().UnixMilli()))
		}
		require.NoError(t, errorOf(v.store.DeleteRecords(t.Context(), p, 3)))
		v.store.ApplyLimit(10_000)
		v.wait(time.Second)
		v.store.Compact()
		v.powerOff()
		for name, data := range contents(t, v.fs, "/data") {
			require.False(t, bytes.Contains(data, []byte("secret")), name)
		}
		v.start()
	})
}
