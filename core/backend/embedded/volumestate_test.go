package embedded

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// onDataDir runs a test in virtual time. logged returns the levels of the log lines since its last call.
func onDataDir(t *testing.T, test func(t *testing.T, dir *dataDir, disk *tracedDisk, logged func() string)) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		disk := newTracedDisk()
		dir := newDataDir(disk, Config{Dir: "/data"}, zap.New(core), time.Now())
		require.NoError(t, dir.acquire())
		test(t, dir, disk, func() (levels string) {
			for _, entry := range logs.TakeAll() {
				levels += entry.Level.String()
			}
			return levels
		})
	})
}

func TestOverlappingHangsAreLoggedAsOne(t *testing.T) {
	onDataDir(t, func(t *testing.T, dir *dataDir, _ *tracedDisk, logged func() string) {
		for _, overdue := range []time.Duration{2 * time.Second, 4 * time.Second} {
			go dir.volume.watch(func() error { time.Sleep(hangTimeout + overdue); return nil })
		}
		time.Sleep(hangTimeout + 3*time.Second)
		first, between := logged(), dir.volume.health()
		time.Sleep(2 * time.Second)
		require.Equal(t, "error", first)
		require.Equal(t, errHung, between)
		require.Equal(t, "info", logged())
		require.NoError(t, dir.volume.health())
	})
}

func TestHeartbeatLogsEachChange(t *testing.T) {
	onDataDir(t, func(t *testing.T, dir *dataDir, disk *tracedDisk, logged func() string) {
		for range 20 {
			time.Sleep(heartbeatInterval / 5)
			dir.volume.heartbeat()
		}
		require.Equal(t, 4, disk.take(errorfs.OpFileSyncData))
		require.Empty(t, logged())

		time.Sleep(heartbeatInterval)
		for _, step := range []struct {
			fault  error
			logged string
		}{{syscall.EIO, "error"}, {syscall.EIO, ""}, {syscall.EROFS, "error"}, {nil, "info"}} {
			disk.take(errorfs.OpFileClose)
			disk.fail(errorfs.OpFileWriteAt, probeFile, step.fault)
			dir.volume.heartbeat()
			require.Equal(t, step.logged, logged())
			require.Equal(t, 1, disk.take(errorfs.OpFileClose))
			require.ErrorIs(t, dir.volume.health(), step.fault)
			if step.fault != nil {
				require.ErrorIs(t, dir.volume.health(), backend.ErrStorage)
			}
		}
	})
}

func TestFailedSyncIsRememberedWithOrWithoutItsFile(t *testing.T) {
	onDataDir(t, func(t *testing.T, dir *dataDir, disk *tracedDisk, _ func() string) {
		for fault, opened := range map[error]int{nil: 1, syscall.EIO: 0} {
			disk.fail(errorfs.OpCreate, failedSyncFile, fault)
			dir.volume.syncFailed(errFsync)
			require.ErrorIs(t, loadError(&dir.volume.syncErr), backend.ErrStorage)
			require.Equal(t, opened, disk.take(errorfs.OpFileClose))
			require.True(t, dir.volume.cacheDistrusted())
			dir.volume.trustCache()
			require.False(t, dir.volume.cacheDistrusted())
		}
	})
}

func TestProbeReportsEveryFailure(t *testing.T) {
	onDataDir(t, func(t *testing.T, dir *dataDir, disk *tracedDisk, _ func() string) {
		createWith(t, disk, "/data/"+ballastFile, "")
		require.NoError(t, dir.probe())
		for _, kind := range []errorfs.OpKind{errorfs.OpStat, errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSync} {
			disk.fail(kind, "", syscall.EIO)
			require.ErrorIs(t, dir.probe(), syscall.EIO)
		}
		require.True(t, disk.has("/data/"+ballastFile))
		disk.fail(errorfs.OpFileWrite, "", syscall.ENOSPC)
		require.ErrorIs(t, dir.probe(), syscall.ENOSPC)
		require.False(t, disk.has("/data/"+ballastFile))
	})
}

func TestDeletionMarkerStaysUntilTheRemovalIsSynced(t *testing.T) {
	id := uuid.New()
	marker, dir := topicKey(keyDeletedTopic, id), "/topics/"+id.String()
	markers := map[string][]byte{}
	for removed, remove := range map[string]func(*fileRemover) error{
		dir:           func(r *fileRemover) error { return r.removeTopic(id) },
		dir + "/file": func(r *fileRemover) error { return r.removeDropped(markers) },
	} {
		onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
			markers[dir+"/file"], markers["/topics/gone/file"] = marker, []byte("other")
			require.NoError(t, b.disk.MkdirAll(dir, dirMode))
			createWith(t, b.disk, dir+"/file", "")
			require.NoError(t, syncTopicDir(b.disk, dir))
			require.NoError(t, syncDir(b.disk, "/"))
			require.NoError(t, b.set(marker, []byte("x"), durable))
			guard := &diskGuard{dir: &dataDir{space: new(space)}, wake: watch.New()}
			guard.dir.space.full.Store(true)
			r := &fileRemover{fs: b.disk, root: "/", meta: b.meta, disk: guard}
			marked := func() bool { value, _ := b.get(marker); return value != nil }

			failed := &fileRemover{fs: b.disk, root: "/", meta: &meta{log: b.log, disk: new(failStopFS)}, disk: guard}
			failed.meta.fail(syscall.EIO)
			require.ErrorIs(t, remove(failed), syscall.EIO)
			require.NoError(t, failed.removeDropped(nil))
			require.True(t, b.disk.has(removed))

			b.disk.fail(errorfs.OpFileSync, "/topics", syscall.EIO)
			require.ErrorIs(t, remove(r), syscall.EIO)
			require.True(t, marked() && b.disk.stores(removed))
			require.Len(t, guard.wake, 1, "a full disk is measured again")

			b.disk.inject(nil)
			require.NoError(t, remove(r))
			require.False(t, marked() || b.disk.stores(removed))
			require.Equal(t, removed != dir, len(markers) == 0)
		})
	}
}
