package embedded

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/simdisk"
)

// tracedDisk is a simulated disk that counts its operations, and can fail them.
type tracedDisk struct {
	*simdisk.FS
	disk *simdisk.Disk

	mu     sync.Mutex
	counts map[errorfs.OpKind]int
	fault  errorfs.InjectorFunc
}

func newTracedDisk() *tracedDisk {
	d := &tracedDisk{disk: simdisk.New(1), counts: map[errorfs.OpKind]int{}}
	d.FS = d.disk.Attach(func(op errorfs.Op) error {
		d.mu.Lock()
		d.counts[op.Kind]++
		fault := d.fault
		d.mu.Unlock()
		if fault == nil {
			return nil
		}
		return fault(op)
	})
	return d
}

func (d *tracedDisk) inject(fault errorfs.InjectorFunc) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = fault
}

// fail fails every operation of a kind on the paths that contain a text. A nil error mends the disk.
func (d *tracedDisk) fail(kind errorfs.OpKind, path string, err error) {
	d.inject(func(op errorfs.Op) error {
		if op.Kind == kind && strings.Contains(op.Path, path) {
			return err
		}
		return nil
	})
}

// take returns the number of operations of a kind since the last call.
func (d *tracedDisk) take(kind errorfs.OpKind) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer delete(d.counts, kind)
	return d.counts[kind]
}

func (d *tracedDisk) has(name string) bool {
	_, err := d.Stat(name)
	return err == nil
}

// stores reports whether a name would survive a power failure.
func (d *tracedDisk) stores(name string) bool {
	_, err := d.disk.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), 0).Attach(func(errorfs.Op) error { return nil }).Stat(name)
	return err == nil
}

func createWith(t *testing.T, files vfs.FS, name, text string) vfs.File {
	t.Helper()
	f, err := files.Create(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.Write([]byte(text))
	require.NoError(t, err)
	return f
}

func TestLogIsSyncedOnlyForDurableCommitsAndOnClose(t *testing.T) {
	for kind, sync := range map[errorfs.OpKind]func(vfs.File) error{errorfs.OpFileSync: vfs.File.Sync, errorfs.OpFileSyncData: vfs.File.SyncData} {
		disk := newTracedDisk()
		files := &walFS{FS: disk}
		log := createWith(t, files, "1.log", "acknowledged")
		require.NoError(t, sync(log))
		require.Zero(t, disk.take(kind))
		require.NoError(t, log.Close())
		require.Equal(t, 1, disk.take(errorfs.OpFileSyncData))

		files.durableCommits.Add(1)
		log = createWith(t, files, "2.log", "durable")
		require.NoError(t, sync(log))
		require.Equal(t, 1, disk.take(kind))
		require.NoError(t, log.Close())
		require.Zero(t, disk.take(errorfs.OpFileSyncData))
	}
}

func TestOnlyLogsWaitForTheirRemoval(t *testing.T) {
	disk := newTracedDisk()
	files := &walFS{FS: disk}
	createWith(t, disk, "1.sst", "")
	require.NoError(t, files.Remove("1.sst"))
	require.False(t, disk.has("1.sst"))

	createWith(t, files, "2.log", "")
	createWith(t, files, "3.log", "")
	require.NoError(t, files.Remove("2.log"))
	require.False(t, disk.has("2.log"))
}

// failStopBox is a failStopFS with what it has reported and asked for.
type failStopBox struct {
	*failStopFS
	disk     *tracedDisk
	reported []error
	freed    int
}

func newFailStopBox() *failStopBox {
	b := &failStopBox{disk: newTracedDisk()}
	b.failStopFS = newFailStopFS(b.disk, func(err error) { b.reported = append(b.reported, err) }, func() bool { b.freed++; return true })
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
		log := createWith(t, b, "1.log", "x")
		b.disk.fail(kind, "", syscall.EIO)
		require.NoError(t, operation(b, log))

		b.disk.inject(func(op errorfs.Op) error { return fmt.Errorf("operation %d has reached the disk", op.Kind) })
		_, err := log.Write([]byte("x"))
		require.NoError(t, err)
		require.NoError(t, log.SyncData())
		require.NoError(t, b.Rename("1.log", "2.log"))
		require.NoError(t, b.Remove("1.log"))
		require.NoError(t, b.MkdirAll("dir", dirMode))
		_, err = b.Lock("LOCK")
		require.NoError(t, err)
		createWith(t, b, "3.sst", "in memory")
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
	info, err := createWith(t, b, "old", "four").Stat()
	require.NoError(t, err)
	require.EqualValues(t, 4, info.Size())
	require.Zero(t, b.disk.take(errorfs.OpFileSync), "only a marker needs a sync of its directory")
	require.NoError(t, b.Rename("old", "new"))
	require.NoError(t, b.Remove("new"))
	_, err = b.Lock("LOCK")
	require.NoError(t, err)
	_, err = b.OpenDir("absent")
	require.ErrorIs(t, err, fs.ErrNotExist)

	for _, fault := range []error{nil, syscall.EIO} { // a failed listing repeats the last one
		b.disk.fail(errorfs.OpList, "", fault)
		names, err := b.List("/")
		require.NoError(t, err)
		require.Equal(t, []string{"LOCK"}, names)
	}
	require.Empty(t, b.reported)
}

// Pebble abandons such a table, and writes another.
func TestErrorsOfTablesArePassedOn(t *testing.T) {
	b := newFailStopBox()
	table := createWith(t, b, "1.sst", "x")
	b.disk.inject(func(errorfs.Op) error { return syscall.EIO })
	_, err := table.Stat()
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, table.SyncData(), errFsync)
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
	if f.text += string(p[:min(len(p), 2)]); len(p) > 2 {
		return 2, syscall.ENOSPC
	}
	return len(p), nil
}

func (*crampedFile) SyncTo(int64) (bool, error) { return false, syscall.ENOSPC }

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
	require.ErrorIs(t, b.reported[0], errFsync)
	require.Equal(t, 1, b.freed)
}
