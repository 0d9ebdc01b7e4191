//go:build linux || darwin

package volume

import (
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/osfs"
)

// failingSyncs is a directory whose files cannot be synced.
type failingSyncs struct{ osfs.Dir }

func (failingSyncs) SyncTrees(...string) error { return syscall.EIO }

func TestFilesThatCannotBeSyncedAreNotTrusted(t *testing.T) {
	d := New(osfs.Default, t.TempDir(), zap.NewNop(), time.Now())
	require.NoError(t, d.Acquire())
	defer d.Release()
	d.held = failingSyncs{d.held}
	require.ErrorIs(t, d.SyncFiles(), ErrFsync)
	require.FileExists(t, d.Join(failedSyncFile))
}

func TestFailedAcquireHoldsNothing(t *testing.T) {
	d := New(osfs.Default, t.TempDir(), zap.NewNop(), time.Now())
	require.NoError(t, os.WriteFile(d.Join(TopicsDir), nil, 0o600))
	for _, d.ReadOnly = range []bool{false, true} {
		require.ErrorContains(t, d.Acquire(), "the path is not a directory")
		_, err := d.FS.Stat(d.Path)
		require.Error(t, err, "the directory is still open")
	}
	require.NoError(t, os.Remove(d.Join(TopicsDir)))
	require.NoError(t, d.Acquire())
	require.NoError(t, d.Release())
	require.NoError(t, d.Release())
}

func TestAcquireSyncsTheFilesThatItFinds(t *testing.T) {
	root := t.TempDir()
	held, err := osfs.Open(root, false)
	require.NoError(t, err)
	d := New(vfs.NewMem(), root, zap.NewNop(), time.Now())
	d.held = failingSyncs{held}
	require.ErrorIs(t, d.Acquire(), ErrFsync)
}

func TestAcquireReportsTheStepThatHasFailed(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.WriteFile(root+"/file", nil, 0o600))
	d := New(osfs.Default, root+"/file/data", zap.NewNop(), time.Now())
	require.ErrorContains(t, d.Acquire(), "mkdir "+root+"/file: ")

	d = New(osfs.Default, root+"/missing", zap.NewNop(), time.Now())
	d.ReadOnly = true
	require.ErrorContains(t, d.Acquire(), "open "+root+"/missing: ")
	require.NoDirExists(t, root+"/missing")
}

// refusingLocks is a file system on which no lock can be taken.
type refusingLocks struct {
	vfs.FS
	err error
}

func (r refusingLocks) Lock(string) (io.Closer, error) { return nil, r.err }

func TestOnlyATakenLockMeansAnotherGateway(t *testing.T) {
	for cause, want := range map[error]string{
		syscall.EAGAIN: "in use by another gateway",
		syscall.EACCES: "in use by another gateway",
		syscall.ENOLCK: "cannot be used",
		&os.PathError{Op: "open", Err: syscall.EACCES}: "cannot be used",
	} {
		require.ErrorContains(t, New(refusingLocks{vfs.NewMem(), cause}, "/data", zap.NewNop(), time.Now()).Acquire(), want)
	}
}

func TestDescribedPathIsAbsoluteIfPossible(t *testing.T) {
	working := t.TempDir()
	t.Chdir(working)
	d := New(osfs.Default, "data", zap.NewNop(), time.Now())
	require.Equal(t, working+"/data", d.Describe().Path)
	require.NoError(t, os.Remove(working))
	require.Contains(t, []string{"data", working + "/data"}, d.Describe().Path)
}

// crowdedDir is a directory with little free space, which records the sizes that files are cut to.
type crowdedDir struct {
	osfs.Dir
	free      uint64
	truncated map[string]int64
}

func (c crowdedDir) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: c.free}, nil
}

func (c crowdedDir) Truncate(path string, size int64) error {
	c.truncated[c.PathBase(path)] = size
	return nil
}

func TestFullDiskReclaimsWhatLiesBeyondTheEndsOfLogs(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.WriteFile(root+"/1.log", []byte("commits"), 0o600))
	require.NoError(t, os.WriteFile(root+"/2.sst", nil, 0o600))
	require.NoError(t, os.Symlink("missing", root+"/3.log"))
	held, err := osfs.Open(root, false)
	require.NoError(t, err)
	defer held.Close()
	for free, want := range map[uint64]map[string]int64{deletionReserve: {}, deletionReserve - 1: {"1.log": 7}} {
		disk := crowdedDir{held, free, map[string]int64{}}
		New(disk, root, zap.NewNop(), time.Now()).Space.ReclaimLogs(root)
		require.Equal(t, want, disk.truncated)
	}
}
