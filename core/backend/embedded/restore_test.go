package embedded_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
	"github.com/iggykafka/gateway/internal/test/simdisk"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

func configAt(dir string) embedded.Config {
	cfg := withoutSync()
	cfg.Dir, cfg.MustExist = dir, true
	return cfg
}

func restoreInto(files vfs.FS, dir string, saved []byte) error {
	_, err := embedded.Restore(bytes.NewReader(saved), configAt(dir), embedded.Options{FS: files})
	return err
}

// verifiedRecords returns the number of records in a store that must be sound.
func verifiedRecords(t *testing.T, files vfs.FS, dir string) int64 {
	report, err := embedded.Verify(t.Context(), configAt(dir), embedded.Options{FS: files})
	require.NoError(t, err)
	require.Empty(t, report.Problems)
	return report.Records
}

// restoreArchive restores, verifies and opens a backup. With sync, the start is like one on another machine.
func restoreArchive(t *testing.T, saved []byte, sync bool) *box {
	files, cfg := vfs.NewMem(), configAt("/data")
	require.NoError(t, restoreInto(files, cfg.Dir, saved))
	verifiedRecords(t, files, cfg.Dir)
	cfg.Sync = sync
	return newBox(t, files, cfg)
}

// smallArchive returns a backup with two records, which were written at a time.
func smallArchive(t *testing.T, written time.Time) []byte {
	b := newBox(t, nil, withoutSync())
	b.opts.Now = func() time.Time { return written }
	b.reopen()
	for _, name := range []string{"a", "b"} {
		require.NoError(t, appendOne(b.store, newTopic(b, name), recordtest.Values(name)).Err)
	}
	saved, err := backUpWhile(b, 0, func() {})
	require.NoError(t, err)
	return saved
}

func TestEpochAheadOfTheClockIsReported(t *testing.T) {
	b := newBox(t, nil, withoutSync())
	newTopic(b, "a")
	core, logs := observer.New(zap.WarnLevel)
	b.opts.Log = zap.New(core)
	nextYear := time.Now().AddDate(1, 0, 0)
	b.opts.Now = func() time.Time { return nextYear }
	b.reopen()
	require.Zero(t, logs.FilterFieldKey("leader_epoch").Len())
	b.opts.Now = time.Now
	b.reopen()
	require.Equal(t, 1, logs.FilterFieldKey("leader_epoch").Len())

	saved, err := backUpWhile(b, 0, func() {})
	require.NoError(t, err)
	restored, err := embedded.Restore(bytes.NewReader(saved), configAt("/data"), embedded.Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	require.Equal(t, leaderepoch.Next(0, nextYear)+1, restored.LeaderEpoch)
}

func TestRestoreKeepsTheSegmentsTimes(t *testing.T) {
	t.Parallel()
	dir, written := t.TempDir(), time.Unix(1_790_000_000, 0)
	require.NoError(t, restoreInto(nil, dir, smallArchive(t, written)))
	segments, err := filepath.Glob(dir + "/topics/*/*")
	require.NoError(t, err)
	require.Len(t, segments, 2)
	info, err := os.Stat(segments[0])
	require.NoError(t, err)
	require.Equal(t, written, info.ModTime())
}

func TestRestoreNeverTouchesAStore(t *testing.T) {
	t.Parallel()
	saved := smallArchive(t, time.Now())
	for _, lost := range []string{"LOCK", "meta", "topics"} {
		dir := t.TempDir()
		require.NoError(t, restoreInto(nil, dir, saved))
		require.NoError(t, os.RemoveAll(filepath.Join(dir, lost)))
		before := contents(t, vfs.Default, dir)
		require.ErrorContains(t, restoreInto(nil, dir, saved), "already contains a store")
		require.Equal(t, before, contents(t, vfs.Default, dir))
	}
}

func TestRestoreIgnoresTheWitnessOfAFormerStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/SYNCED-0000000000000001-0000000000000001-4096", nil, 0o600))
	require.NoError(t, restoreInto(nil, dir, smallArchive(t, time.Now())))
	require.EqualValues(t, 2, verifiedRecords(t, nil, dir))
}

func TestBadArchiveLeavesNothing(t *testing.T) {
	t.Parallel()
	saved := smallArchive(t, time.Now())
	corrupt := bytes.Clone(saved)
	corrupt[len(saved)-2500] ^= 1
	var newer bytes.Buffer
	w, err := archive.NewWriter(&newer, archive.Manifest{})
	require.NoError(t, err)
	require.NoError(t, w.AddKey(schema.PlainKey(schema.KeyFormat), []byte(strconv.Itoa(format.EmbeddedLayout.Latest+1))))
	require.NoError(t, w.Finish())

	for want, bad := range map[error][]byte{
		archive.ErrTruncated: saved[:len(saved)-2048],
		archive.ErrCorrupt:   corrupt,
		archive.ErrForeign:   []byte("a text"),
		format.ErrNewer:      newer.Bytes(),
	} {
		dir := t.TempDir()
		require.ErrorIs(t, restoreInto(nil, dir, bad), want)
		left, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, left, want)
	}
}

func TestRestoreRefusesAnArchiveThatCannotFit(t *testing.T) {
	t.Parallel()
	disk := memdisk.New(1000)
	require.ErrorContains(t, restoreInto(disk, "/data", smallArchive(t, time.Now())), "only 1000 B is free")
	require.Empty(t, contents(t, disk, "/data"))
}

// A restore is killed at each of its writes, with and without a power failure, and at last after its end.
func TestInterruptedRestoreCanBeRepeated(t *testing.T) {
	t.Parallel()
	saved := smallArchive(t, time.Now())
	working := func(errorfs.Op) error { return nil }
	unfinished := 0
	for allowed, reported := int64(0), false; !reported; allowed++ {
		disk := simdisk.New(1)
		var writes atomic.Int64
		var files *simdisk.FS
		files = disk.Attach(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && writes.Add(1) > allowed {
				files.Kill()
				return syscall.EIO
			}
			return nil
		})
		reported = restoreInto(files, "/", saved) == nil

		random := rand.New(rand.NewPCG(uint64(allowed), 0))
		for _, survival := range []int{0, 50, 100} {
			after := volume.NewFS(disk.AfterPowerFailure(random, survival).Attach(working))
			if !after.Exists("/meta") {
				require.False(t, reported)
				if after.Exists("/" + volume.RestoreDir) {
					unfinished++
					require.ErrorContains(t, embedded.Create(t.Context(), configAt("/"), embedded.Options{FS: after}), "unfinished restore")
				}
				require.NoError(t, restoreInto(after, "/", saved), "after %d writes", allowed)
			}
			require.EqualValues(t, 2, verifiedRecords(t, after, "/"), "after %d writes", allowed)
		}
	}
	require.NotZero(t, unfinished)
}

func TestRestoreFencesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	ctx, live := t.Context(), newBox(t, nil, withoutSync())
	p := newTopic(live, "t")
	require.NoError(t, commitAt(live, p, 5))
	for _, group := range []string{"g", "without offsets"} {
		require.NoError(t, live.store.SaveGroup(ctx, group, []byte("members")))
	}
	for _, kind := range []string{format.KindTransaction, format.KindRestore, format.KindACL} {
		require.NoError(t, live.store.ChangeEntries(ctx, kind, map[string][]byte{format.RestoreID: []byte("\x01saved")}))
	}
	require.NoError(t, live.store.ChangeEntries(ctx, format.KindOffsetsRetention, map[string][]byte{format.GroupsSavedSince: []byte("1")}))
	beforeRestore := time.Now().UnixMilli()
	saved, err := backUpWhile(live, 0, func() {})
	require.NoError(t, err)

	entry := func(b *box, kind string) string {
		stored, err := b.store.Entries(ctx, kind)
		require.NoError(t, err)
		return string(stored[format.RestoreID])
	}
	check := func(b *box, transaction, members string) (restoreID string) {
		groups := map[string]string{}
		require.NoError(t, b.store.EachGroup(ctx, func(group string, state []byte) error {
			groups[group] = string(state)
			return nil
		}))
		require.Equal(t, map[string]string{"g": members, "without offsets": "members"}, groups)
		require.EqualValues(t, 5, committed(b, p))
		require.Equal(t, transaction, entry(b, format.KindTransaction))
		require.Equal(t, "\x01saved", entry(b, format.KindACL))
		retention, err := b.store.Entries(ctx, format.KindOffsetsRetention)
		require.NoError(t, err)
		savedSince, err := strconv.ParseInt(string(retention[format.GroupsSavedSince]), 10, 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, savedSince, beforeRestore, "the retention of offsets starts again")
		return entry(b, format.KindRestore)
	}
	ids := []string{"\x01saved"}
	require.Equal(t, ids[0], check(restoreArchive(t, saved, false), "\x01saved", "members"))
	for range 2 {
		files, cfg := vfs.NewMem(), configAt("/data")
		_, err := embedded.RestoreFenced(bytes.NewReader(saved), cfg, embedded.Options{FS: files}, func(state []byte, _ time.Time) []byte { return bytes.ToUpper(state) })
		require.NoError(t, err)
		id := check(newBox(t, files, cfg), "\x01SAVED", "")
		require.NotContains(t, ids, id)
		ids = append(ids, id)
	}
}

func TestRestoreIsNoPowerFailure(t *testing.T) {
	t.Parallel()
	live := newBox(t, nil, withoutSync())
	require.NoError(t, commitAt(live, newTopic(live, "t"), 5))
	saved, err := backUpWhile(live, 0, func() {})
	require.NoError(t, err)
	restored := restoreArchive(t, saved, false) // which verifies it

	crashed := copyOf(t, restored, contents(t, restored.fs, "/data"))
	report, err := embedded.Verify(t.Context(), crashed.cfg, embedded.Options{FS: crashed.fs})
	require.NoError(t, err)
	require.Len(t, report.Problems, 1, "a later power failure is one")
	require.Contains(t, report.Problems[0].Description, "has committed 5")
}

// compressingDisk reports the usage of a volume of a size, on which segments shrink by a ratio.
type compressingDisk struct {
	vfs.FS
	size, ratio uint64
	free        uint64 // at the last measurement
}

func (d *compressingDisk) GetDiskUsage(topics string) (vfs.DiskUsage, error) {
	d.free = d.size
	dirs, err := d.List(topics)
	for _, dir := range dirs {
		names, _ := d.List(d.PathJoin(topics, dir))
		for _, name := range names {
			if info, err := d.Stat(d.PathJoin(topics, dir, name)); err == nil {
				d.free -= min(uint64(info.Size())/d.ratio, d.free)
			}
		}
	}
	return vfs.DiskUsage{TotalBytes: d.size, AvailBytes: d.free}, err
}

func TestRestoreTriesAnArchiveThatMayBeCompressed(t *testing.T) {
	t.Parallel()
	live := newBox(t, nil, withoutSync())
	topicWithSegments(live, "t", 5)
	saved, err := backUpWhile(live, 0, func() {})
	require.NoError(t, err)
	size := uint64(len(saved))
	for name, disk := range map[string]*compressingDisk{
		"compressed": {FS: vfs.NewMem(), size: size / 2, ratio: 4}, "it fits without the reserve": {FS: vfs.NewMem(), size: size + size/20, ratio: 1},
	} {
		require.NoError(t, restoreInto(disk, "/data", saved), name)
		require.EqualValues(t, 5, verifiedRecords(t, disk.FS, "/data"))
	}
	plain := &compressingDisk{FS: vfs.NewMem(), size: 2 << 20, ratio: 1}
	require.ErrorContains(t, restoreInto(plain, "/data", saved), "only 2.0 MiB is free")
	require.GreaterOrEqual(t, plain.free, plain.size/8)
	require.Empty(t, contents(t, plain, "/data"))
}

func TestNewStoreWarnsOfOneInItsFolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, restoreInto(nil, filepath.Join(dir, "data"), smallArchive(t, time.Now())))
	core, logs := observer.New(zap.WarnLevel)
	b := &box{TB: t, cfg: withoutSync(), opts: embedded.Options{Log: zap.New(core)}}
	for _, b.cfg.Dir = range []string{dir, dir, t.TempDir()} {
		b.open()
		b.close()
		require.Equal(t, 1, logs.FilterMessageSnippet("already has one").Len())
	}
}
