package embedded

import (
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/simdisk"
)

// The kernel reports a lost write to only one of two syncs, such as an append's and compaction's.
func TestFailedSyncIsNotForgotten(t *testing.T) {
	var syncErr error
	disk := simdisk.New(1).Attach(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData {
			return syncErr
		}
		return nil
	})
	require.NoError(t, writeFile(disk, "/0.log", []byte("records")))
	cache, seg := &files{fs: disk, limit: MinOpenFiles, ranges: &ranges{}}, &segment{name: "/0.log"}
	for _, syncErr = range []error{syscall.EIO, nil} {
		require.ErrorIs(t, cache.sync(seg), errFsync)
	}
}

func TestWriteBackOfManifestsReportsEveryFailure(t *testing.T) {
	disk := simdisk.New(1)
	for _, name := range []string{"/MANIFEST-000001", "/000002.sst"} {
		require.NoError(t, writeFile(disk.Attach(func(errorfs.Op) error { return nil }), name, []byte("entries")))
	}
	for failing := 1; ; failing++ {
		var done []errorfs.OpKind
		err := writeBackManifests(disk.Attach(func(op errorfs.Op) error {
			if done = append(done, op.Kind); len(done) == failing {
				return syscall.EIO
			}
			return nil
		}), "/")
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
