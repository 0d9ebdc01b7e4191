package embedded_test

import (
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// newSegments creates a topic with a segment for each of n records, which have the same key.
func newSegments(b *box, n int, configs ...string) backend.Partition {
	p := newTopic(b, "t", append([]string{"segment.bytes", "1048576", "retention.ms", "-1"}, configs...)...)
	for range n {
		put(b, p, recordtest.New(recordtest.Record{Key: []byte("key"), Value: []byte(strings.Repeat("x", 600_000))}))
	}
	return p
}

// syncDirOf keeps a crash from bringing back a name that was removed.
func syncDirOf(b *box, name string) {
	dir, err := b.fs.OpenDir(path.Dir(name))
	require.NoError(b, err)
	require.NoError(b, dir.Sync())
	require.NoError(b, dir.Close())
}

// takeAway removes segment files of a closed store, until they are brought back.
func takeAway(b *box, p backend.Partition, bases ...string) (bringBack func()) {
	move := func(from, to string) {
		for _, base := range bases {
			require.NoError(b, b.fs.Rename(segmentPath(b, p, base)+from, segmentPath(b, p, base)+to))
		}
		syncDirOf(b, segmentPath(b, p, "0"))
	}
	move("", ".aside")
	return func() { move(".aside", "") }
}

// requireLostStart checks both reports of a loss. With equal offsets, there must be none.
func requireLostStart(b *box, p backend.Partition, from, to int64) {
	b.Helper()
	loss, err := b.store.PendingLoss(b.Context(), p)
	require.NoError(b, err)
	require.Equal(b, problem.LostStart(from, to), loss)
	var reported []backend.Partition
	for _, o := range b.store.Outages() {
		if o.Kind == problem.LostRecords {
			reported = append(reported, o.Partition)
		}
	}
	if from == to {
		require.Empty(b, reported)
	} else {
		require.Equal(b, []backend.Partition{p}, reported)
	}
}

func TestLostStartIsReportedUntilItIsAccepted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lose func(*box, backend.Partition)
		to   int64
	}{
		"the first file": {func(b *box, p backend.Partition) { b.close(); takeAway(b, p, "0") }, 1},
		"all files":      {func(b *box, p backend.Partition) { b.close(); takeAway(b, p, "0", "1", "2") }, 3},
		"the topic's directory": {func(b *box, p backend.Partition) {
			b.close()
			dir := path.Dir(segmentPath(b, p, "0"))
			require.NoError(b, b.fs.RemoveAll(dir))
			syncDirOf(b, dir)
		}, 3},
		"the contents of the first file": {func(b *box, p backend.Partition) {
			b.close()
			edit(b, b.fs, segmentPath(b, p, "0"), func([]byte) []byte { return nil })
		}, 1},
		"the first file, before any checkpoint": {func(b *box, p backend.Partition) {
			takeAway(b, p, "0")
			b.kill()
			b.close()
		}, 1},
		"the first file, and then a repair": {func(b *box, p backend.Partition) {
			b.close()
			takeAway(b, p, "0")
			report, err := embedded.Repair(b.Context(), b.cfg, b.opts)
			require.NoError(b, err)
			require.Contains(b, report.Problems[0].Description, "its first records are lost (offsets 0 to 0)")
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBox(t, nil, withoutSync())
			p := newSegments(b, 3)
			c.lose(b, p)
			logs := watchLog(b)
			for _, restart := range []func() backend.Backend{b.reopen, b.kill, b.reopen} {
				restart()
				requireLostStart(b, p, 0, c.to)
			}
			logged := logs.FilterMessageSnippet("lost its first records").All()
			require.Equal(t, path.Dir(segmentPath(b, p, "0")), logged[len(logged)-1].ContextMap()["directory"], "every start says where the files belong")
			require.EqualValues(t, 3, appendOne(b.store, p, recordtest.Values("new")).BaseOffset)
			require.Len(t, readLog(t, b.store, p), int(4-c.to))

			for _, want := range []backend.Loss{problem.LostStart(0, c.to), {}} {
				accepted, err := b.store.AcceptLoss(t.Context(), p, "operator")
				require.NoError(t, err)
				require.Equal(t, want, accepted)
			}
			requireLostStart(b, p, 0, 0)
			b.kill()
			requireLostStart(b, p, 0, 0)
		})
	}
}

func TestLostStartFollowsItsFiles(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newSegments(b, 3)
	b.close()
	first := takeAway(b, p, "0")
	b.open()
	requireLostStart(b, p, 0, 1)
	b.close()
	second := takeAway(b, p, "1")
	b.open()
	requireLostStart(b, p, 0, 2)
	b.close()
	second()
	b.open()
	requireLostStart(b, p, 0, 1)
	b.close()
	first()
	for range 2 {
		b.reopen()
		requireLostStart(b, p, 0, 0)
		require.Len(t, readLog(t, b.store, p), 3)
	}
}

func TestCompactionGoesOnAfterALostStartAndCoversWhatReturns(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newSegments(b, 4, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	b.close()
	bringBack := takeAway(b, p, "0")
	b.open().Compact()
	requireLog(b, p, 2)
	b.reopen()
	requireLostStart(b, p, 0, 1)
	b.close()
	bringBack()
	b.open()
	requireLog(b, p, 3)
	b.store.Compact()
	requireLog(b, p, 2)
}

// A replica still follows a store that serves only reads.
func TestLostStartIsReportedByAFailedStore(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newSegments(b, 2)
	b.close()
	takeAway(b, p, "0")
	b.open().StopSupervisor()
	b.store.FailMetadataWith(syscall.EIO)
	_, err := b.store.AcceptLoss(t.Context(), p, "operator")
	require.Error(t, err)
	requireLostStart(b, p, 0, 1)
	require.NoError(t, b.store.Reopen())
	requireLostStart(b, p, 0, 1)
}

func TestDeletionsAreNoLostStart(t *testing.T) {
	t.Parallel()
	trim := func(before int64) func(*box, backend.Partition) {
		return func(b *box, p backend.Partition) {
			_, err := b.store.DeleteRecords(b.Context(), p, before)
			require.NoError(b, err)
		}
	}
	for name, c := range map[string]struct {
		configs []string
		remove  func(*box, backend.Partition)
	}{
		"retention":            {[]string{"retention.bytes", "1000000"}, func(b *box, _ backend.Partition) { b.store.Retain() }},
		"retention of all":     {[]string{"retention.bytes", "0"}, func(b *box, _ backend.Partition) { b.store.Retain() }},
		"DeleteRecords":        {nil, trim(2)},
		"DeleteRecords of all": {nil, trim(4)},
		"compaction":           {[]string{"cleanup.policy", "compact"}, func(b *box, _ backend.Partition) { b.store.Compact() }},
	} {
		for ending, restart := range map[string]func(*box){
			"shutdown":      func(b *box) { b.reopen() },
			"crash":         func(b *box) { b.kill() },
			"power failure": func(b *box) { b.reboot(); b.lose(0) },
			"lost metadata": func(b *box) {
				b.close()
				require.NoError(b, b.fs.RemoveAll("/data/meta"))
				_, err := embedded.Repair(b.Context(), b.cfg, b.opts)
				require.NoError(b, err)
				b.open()
			},
		} {
			t.Run(name+", "+ending, func(t *testing.T) {
				t.Parallel()
				cfg := withoutSync()
				cfg.Sync = true
				b := newBox(t, nil, cfg)
				p := newSegments(b, 4, c.configs...)
				c.remove(b, p)
				require.Less(t, len(readLog(t, b.store, p)), 4)
				restart(b)
				requireLostStart(b, p, 0, 0)
			})
		}
	}
}

// Retention can pass all that the copy of meta/ knows before topics/ is copied.
func TestBackupWithALostStartFailsItsCheck(t *testing.T) {
	t.Parallel()
	live := newBox(t, nil, withoutSync())
	p := newSegments(live, 0, "retention.bytes", "1")
	meta := contents(t, live.fs, "/data/meta")
	for range 2 {
		put(live, p, recordtest.Values(strings.Repeat("x", 600_000)))
	}
	live.store.Retain()
	b := copyOf(t, live, meta, contents(t, live.fs, "/data/topics"))
	b.opts.FS = b.fs
	report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
	require.NoError(t, err)
	require.Len(t, report.Problems, 1)
	require.Contains(t, report.Problems[0].Description, "its first records are lost")
}
