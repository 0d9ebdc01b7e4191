package osfs

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// fixedFile is a file whose syncs return err, whatever has become of the journal.
type fixedFile struct {
	vfs.File
	err error
}

func (f fixedFile) Sync() error     { return f.err }
func (f fixedFile) SyncData() error { return f.err }

func TestSyncSucceedsOnlyWithAWorkingJournal(t *testing.T) {
	for _, c := range []struct{ synced, removed, want error }{
		{nil, unix.ENODATA, nil},
		{nil, unix.EOPNOTSUPP, nil},
		{nil, unix.EROFS, unix.EROFS},
		{nil, unix.EIO, unix.EIO},
		{unix.ENOSPC, unix.ENODATA, unix.ENOSPC},
	} {
		file := ext4File{fixedFile{err: c.synced}, func() error { return c.removed }}
		require.ErrorIs(t, file.Sync(), c.want)
		require.ErrorIs(t, file.SyncData(), c.want)
	}
}

func TestOnlyAWritableExt4IsChecked(t *testing.T) {
	require.True(t, writableExt4(&unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Flags: unix.ST_NOATIME}))
	require.False(t, writableExt4(&unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Flags: unix.ST_RDONLY}))
	require.False(t, writableExt4(&unix.Statfs_t{Type: unix.XFS_SUPER_MAGIC}))

	other, err := Default.OpenDir("/proc")
	require.NoError(t, err)
	defer other.Close()
	_, checked := other.(ext4File)
	require.False(t, checked)
}

// The race that makes ext4 confirm a lost sync is left to TestStressMovedVolume in internal/clienttest/failover.
func TestSyncFailsOnceTheJournalHasAborted(t *testing.T) {
	if _, err := exec.LookPath("mkfs.ext4"); err != nil || os.Geteuid() != 0 || testing.Short() {
		t.Skip("needs root, mkfs.ext4 and no -short")
	}
	run := func(name string, args ...string) error { return exec.Command(name, args...).Run() } // #nosec G204 -- the test's own commands
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	require.NoError(t, run("mkfs.ext4", "-q", image, "16M"))
	if err := run("mount", "-o", "loop", image, dir); err != nil {
		t.Skipf("cannot mount a loop device: %v", err)
	}
	defer func() { require.NoError(t, run("umount", dir)) }()

	plain, err := vfs.Default.Create(filepath.Join(dir, "file"), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	defer plain.Close()
	file, err := wrap(fixedFile{File: plain}, nil)
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	require.NoError(t, file.SyncData())

	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH
	require.NoError(t, unix.IoctlSetPointerInt(int(plain.Fd()), shutDown, withoutFlush))
	require.ErrorContains(t, file.Sync(), "the ext4 journal has failed")
	require.ErrorContains(t, file.SyncData(), "the ext4 journal has failed")
}

func TestEveryWayOfOpeningAddsTheCheck(t *testing.T) {
	dir := t.TempDir()
	var stat unix.Statfs_t
	require.NoError(t, unix.Statfs(dir, &stat))
	check := func(f vfs.File, err error) {
		t.Helper()
		require.NoError(t, err)
		_, checked := f.(ext4File)
		require.Equal(t, stat.Type == unix.EXT4_SUPER_MAGIC, checked)
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
	}
	name := filepath.Join(dir, "file")
	check(Default.Create(name, vfs.WriteCategoryUnspecified))
	check(Default.Open(name))
	check(Default.OpenReadWrite(name, vfs.WriteCategoryUnspecified))
	check(Default.ReuseForWrite(name, name+"-reused", vfs.WriteCategoryUnspecified))
	check(Default.OpenDir(dir))
	_, err := Default.Open(name)
	require.ErrorIs(t, err, os.ErrNotExist)
}
