package embedded

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

// Each read of the disk fails in turn. The result is then an error, and never a shorter list.
func TestOffsetGroupsReportEveryFailedRead(t *testing.T) {
	t.Parallel()
	var untilFailure atomic.Int64
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && untilFailure.Add(-1) == 0 {
			return syscall.EIO
		}
		return nil
	}))
	options := &pebble.Options{FS: disk, Cache: pebble.NewCache(0), DisableTableStats: true}
	defer options.Cache.Unref()
	options.Levels[0].BlockSize = 1 // a block for each key
	db, err := pebble.Open("meta", options)
	require.NoError(t, err)
	defer db.Close()
	want := []string{"aa", "ab", "ac", "zzz"}
	for _, group := range want {
		require.NoError(t, db.Set(offsetKey(group, backend.Partition{}), nil, nil))
	}
	require.NoError(t, db.Flush())

	for read := int64(1); ; read++ {
		untilFailure.Store(read)
		groups, err := offsetGroups(&meta{db: db})
		if untilFailure.Load() > 0 {
			require.NoError(t, err)
			require.Equal(t, want, groups)
			require.Greater(t, read, int64(len(want)), "the keys were cached")
			return
		}
		require.ErrorIs(t, err, backend.ErrStorage, "read %d", read)
	}
}
