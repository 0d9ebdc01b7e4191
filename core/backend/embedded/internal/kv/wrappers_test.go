package kv

import (
	"fmt"
	"io/fs"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/test/simdisk"
)

func TestLogIsSyncedOnlyForDurableCommitsAndOnClose(t *testing.T) {
	for kind, sync := range map[errorfs.OpKind]func(vfs.File) error{errorfs.OpFileSync: vfs.File.Sync, errorfs.OpFileSyncData: vfs.File.SyncData} {
		disk := disktest.New()
		files := &walFS{FS: disk}
		log := disktest.CreateWith(t, files, "1.log", "acknowledged")
		require.NoError(t, sync(log))
		require.Zero(t, disk.Take(kind))
		require.NoError(t, log.Close())
		require.Equal(t, 1, disk.Take(errorfs.OpFileSyncData))

		files.durableCommits.Add(1)
		log = disktest.CreateWith(t, files, "2.log", "durable")
		require.NoError(t, sync(log))
		require.Equal(t, 1, disk.Take(kind))
		require.NoError(t, log.Close())
		require.Zero(t, disk.Take(errorfs.OpFileSyncData))
	}
}

func TestSyncedLogGrowsByZerosThatCommitsOverwrite(t *testing.T) {
	disk := disktest.New()
	files := &walFS{FS: disk, writesZeros: true}
	length := func(name string) int {
		info, err := disk.Stat(name)
		require.NoError(t, err)
		return int(info.Size())
	}
	write := func(log vfs.File, size int) {
		_, err := log.Write(make([]byte, size))
		require.NoError(t, err)
	}
	log := disktest.CreateWith(t, files, "1.log", "a")
	require.Equal(t, 1+len(zeros), length("1.log"))
	write(log, len(zeros))
	require.Equal(t, 1+len(zeros), length("1.log"))
	write(log, 1)
	require.Equal(t, 2+2*len(zeros), length("1.log"))
	require.NoError(t, log.Close())

	disk.Take(errorfs.OpFileWriteAt)
	log, err := files.ReuseForWrite("1.log", "2.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	write(log, 1)
	require.Zero(t, disk.Take(errorfs.OpFileWriteAt), "a reused log needs none")

	disk.Fail(errorfs.OpFileWriteAt, ".log", syscall.ENOSPC)
	write(disktest.CreateWith(t, files, "3.log", "a"), 1) // a log works without them
	require.NotZero(t, disk.Take(errorfs.OpFileWriteAt))
}

func TestOnlyLogsWaitForTheirRemoval(t *testing.T) {
	disk := disktest.New()
	files := &walFS{FS: disk}
	disktest.CreateWith(t, disk, "1.sst", "")
	require.NoError(t, files.Remove("1.sst"))
	require.False(t, disk.Has("1.sst"))

	disktest.CreateWith(t, files, "2.log", "")
	disktest.CreateWith(t, files, "3.log", "")
	require.NoError(t, files.Remove("2.log"))
	require.False(t, disk.Has("2.log"))
}

// failStopBox is a failStopFS with what it has reported and asked for.
type failStopBox struct {
	*failStopFS
	disk     *disktest.Disk
	reported []error
	freed    int
}

func newFailStopBox() *failStopBox {
	b := &failStopBox{disk: disktest.New()}
	b.failStopFS = newFailStopFS(volume.NewFS(b.disk), func(err error) { b.reported = append(b.reported, err) }, func() bool { b.freed++; return true })
	return b
}

func TestFirstErrorEndsAllChangesOfTheDisk(t *testing.T) {
	for kind, operation := range map[errorfs.OpKind]func(*failStopBox, vfs.File) error{
		errorfs.OpFileWrite:    func(_ *failStopBox, f vfs.File) error { _, err := f.Write([]byte("x")); return err },
		errorfs.OpFileStat:     func(_ *failStopBox, f vfs.File) error { _, err := f.Stat(); return err },
		errorfs.OpFileSync:     func(_ *failStopBox, f vfs.File) error { return f.Sync() },
		errorfs.OpFileSyncData: func(_ *failStopBox, f vfs.File) error { return f.SyncData() },
		errorfs.OpFileClose:    func(_ *failStopBox, f vfs.File) error { return f.Close() },
		errorfs.OpRename:       func(b *failStopBox, _ vfs.File) error { return b.Rename("1.log", "2.log") },
	} {
		b := newFailStopBox()
		log := disktest.CreateWith(t, b, "1.log", "x")
		b.disk.Fail(kind, "", syscall.EIO)
		require.NoError(t, operation(b, log))

		b.disk.Inject(func(op errorfs.Op) error { return fmt.Errorf("operation %d has reached the disk", op.Kind) })
		_, err := log.Write([]byte("x"))
		require.NoError(t, err)
		require.NoError(t, log.SyncData())
		require.NoError(t, b.Rename("1.log", "2.log"))
		require.NoError(t, b.Remove("1.log"))
		require.NoError(t, b.MkdirAll("dir", volume.DirMode))
		_, err = b.Lock("LOCK")
		require.NoError(t, err)
		disktest.CreateWith(t, b, "3.sst", "in memory")
		info, err := b.Stat("3.sst")
		require.NoError(t, err)
		require.EqualValues(t, len("in memory"), info.Size())

		require.Len(t, b.reported, 1)
		require.ErrorIs(t, b.reported[0], syscall.EIO)
		require.Zero(t, b.freed)
	}
}

func TestWorkingDiskGetsEveryChange(t *testing.T) {
	b := newFailStopBox()
	info, err := disktest.CreateWith(t, b, "old", "four").Stat()
	require.NoError(t, err)
	require.EqualValues(t, 4, info.Size())
	require.Zero(t, b.disk.Take(errorfs.OpFileSync), "only a marker needs a sync of its directory")
	require.NoError(t, b.Rename("old", "new"))
	require.NoError(t, b.Remove("new"))
	_, err = b.Lock("LOCK")
	require.NoError(t, err)
	_, err = b.OpenDir("absent")
	require.ErrorIs(t, err, fs.ErrNotExist)

	for _, fault := range []error{nil, syscall.EIO} { // a failed listing repeats the last one
		b.disk.Fail(errorfs.OpList, "", fault)
		names, err := b.List("/")
		require.NoError(t, err)
		require.Equal(t, []string{"LOCK"}, names)
	}
	require.Empty(t, b.reported)
}

// Pebble abandons such a table, and writes another.
func TestErrorsOfTablesArePassedOn(t *testing.T) {
	b := newFailStopBox()
	table := disktest.CreateWith(t, b, "1.sst", "x")
	b.disk.Inject(func(errorfs.Op) error { return syscall.EIO })
	_, err := table.Stat()
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, table.SyncData(), volume.ErrFsync)
	_, err = b.Create("2.sst", vfs.WriteCategoryUnspecified)
	require.ErrorIs(t, err, syscall.EIO)
	require.Empty(t, b.reported)
}

// crampedFile takes two bytes of each write, and fails a SyncTo.
type crampedFile struct {
	vfs.File
	text string
}

func (f *crampedFile) Write(p []byte) (int, error) {
	f.text += string(p[:min(len(p), 2)])
	if len(p) > 2 {
		return 2, syscall.ENOSPC
	}
	return len(p), nil
}

func (*crampedFile) SyncTo(int64) (bool, error) { return false, volume.SyncError(syscall.ENOSPC) }

func TestFullDiskContinuesAWriteButNotASync(t *testing.T) {
	b, cramped := newFailStopBox(), new(crampedFile)
	f := &failStopFile{File: cramped, fs: b.failStopFS, filterError: b.detachOnError}
	_, err := f.Write([]byte("abcd"))
	require.NoError(t, err)
	require.Equal(t, "abcd", cramped.text)
	require.Empty(t, b.reported)

	_, err = f.SyncTo(4)
	require.NoError(t, err)
	require.Len(t, b.reported, 1)
	require.ErrorIs(t, b.reported[0], volume.ErrFsync)
	require.Equal(t, 1, b.freed)
}

// A power failure must not keep a marker and lose the manifest that it names.
func TestManifestIsNamedBeforeItsMarker(t *testing.T) {
	mem := vfs.NewCrashableMem()
	fs := newFailStopFS(volume.NewFS(mem), func(err error) { t.Error(err) }, nil)
	for _, name := range []string{"/MANIFEST-000002", "/marker.manifest.000002.MANIFEST-000002"} {
		f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	require.True(t, volume.NewFS(mem.CrashClone(vfs.CrashCloneCfg{})).Exists("/MANIFEST-000002"))
}

// Pebble retries failed background work in a tight loop, so the file system adds the pause.
func TestTableCreationPausesAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &walFS{FS: vfs.NewMem()}
		pause := func(name string) time.Duration {
			began := time.Now()
			f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			require.NoError(t, f.Close())
			return time.Since(began)
		}
		require.Zero(t, pause("1.sst"))
		fs.lastFailure.Store(time.Now().UnixNano())
		require.Zero(t, pause("2.log"))
		require.Equal(t, retryPause, pause("3.sst"))
		require.Zero(t, pause("4.sst"))
	})
}

// A start that fails before it has created its log must leave the old one.
func TestOldLogOutlivesFailedCreation(t *testing.T) {
	mem := vfs.NewMem()
	old, err := mem.Create("1.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, old.Close())
	fs := &walFS{FS: mem}
	requireFiles := func(want ...string) {
		t.Helper()
		names, err := mem.List("/")
		require.NoError(t, err)
		require.Equal(t, want, names)
	}
	require.NoError(t, fs.Remove("1.log"))
	_, err = fs.Create("no-such-directory/2.log", vfs.WriteCategoryUnspecified)
	require.Error(t, err)
	requireFiles("1.log")

	created, err := fs.Create("3.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, created.Close())
	requireFiles("3.log")
}

func TestWriteBackOfManifestsReportsEveryFailure(t *testing.T) {
	disk := simdisk.New(1)
	for _, name := range []string{"/MANIFEST-000001", "/000002.sst"} {
		require.NoError(t, volume.NewFS(disk.Attach(func(errorfs.Op) error { return nil })).WriteFile(name, []byte("entries")))
	}
	for failing := 1; ; failing++ {
		var done []errorfs.OpKind
		err := writeBackManifests(volume.NewFS(disk.Attach(func(op errorfs.Op) error {
			if done = append(done, op.Kind); len(done) == failing {
				return syscall.EIO
			}
			return nil
		})), "/")
		if len(done) >= failing {
			require.ErrorIs(t, err, syscall.EIO, "operation %d", failing)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []errorfs.OpKind{
			errorfs.OpList, errorfs.OpCreate, errorfs.OpFileRead, errorfs.OpFileRead, errorfs.OpFileWriteAt, errorfs.OpFileSyncData, errorfs.OpFileClose,
			errorfs.OpOpenDir, errorfs.OpFileSync, errorfs.OpFileClose,
		}, done)
		return
	}
}

func TestFileInMemoryCanBeRemoved(t *testing.T) {
	b := newFailStopBox()
	b.detached.Store(true)
	require.NoError(t, disktest.CreateWith(t, b, "1.sst", "in memory").Close())
	require.NoError(t, b.Remove("1.sst"))
	_, err := b.Stat("1.sst")
	require.ErrorIs(t, err, fs.ErrNotExist)
}
