package simdisk

import (
	"bytes"
	"io"
	"io/fs"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func sound(errorfs.Op) error { return nil }

// create returns a file whose name is synced. during runs in each of its syncs.
func create(t *testing.T, d *Disk, during *func() error) vfs.File {
	files := d.Attach(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && *during != nil {
			return (*during)()
		}
		return nil
	})
	f, err := files.Create("/f", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	root, err := files.OpenDir("/")
	require.NoError(t, err)
	require.NoError(t, root.Sync())
	return f
}

func read(t *testing.T, d *Disk) []byte {
	f, err := d.Attach(sound).Open("/f")
	require.NoError(t, err)
	data, err := io.ReadAll(f)
	require.NoError(t, err)
	return data
}

func remount(d *Disk, survival int) *Disk {
	return d.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), survival)
}

func TestSyncCoversOnlyEarlierWrites(t *testing.T) {
	d := New(1)
	var during func() error
	f := create(t, d, &during)
	during = func() error { _, err := f.Write([]byte(" late")); return err }
	_, err := f.Write([]byte("early"))
	require.NoError(t, err)
	require.NoError(t, f.SyncData())
	require.Equal(t, "early", string(read(t, remount(d, 0))))
	require.Equal(t, "early late", string(read(t, remount(d, 100))))
}

func TestFailedSyncLeavesReadablePages(t *testing.T) {
	d, data := New(1), bytes.Repeat([]byte("x"), 30*pageSize)
	during := func() error { return syscall.EIO }
	f := create(t, d, &during)
	_, err := f.Write(data)
	require.NoError(t, err)
	require.ErrorIs(t, f.SyncData(), syscall.EIO)
	during = nil
	require.NoError(t, f.SyncData())
	require.True(t, d.HasUnwrittenPages())
	require.Equal(t, data, read(t, d))
	require.NotEqual(t, data, read(t, remount(d, 100)))
	d.Evict()
	require.NotEqual(t, data, read(t, d))

	_, err = f.WriteAt(data, 0)
	require.NoError(t, err)
	require.NoError(t, f.SyncData())
	require.Equal(t, data, read(t, remount(d, 0)))
}

func TestNamesNeedASyncOfTheirDirectory(t *testing.T) {
	d := New(1)
	files := d.Attach(sound)
	f, err := files.Create("/f", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	_, err = remount(d, 0).Attach(sound).Stat("/f")
	require.ErrorIs(t, err, fs.ErrNotExist)
	files.Kill()
	require.ErrorIs(t, files.Remove("/f"), syscall.EIO)
	require.Empty(t, read(t, remount(d, 100)))
}
