package embedded_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// With storage.sync, a crash can fall between the write of a batch and its fsync,
// after a checkpoint has saved the producer's state. The resent batch must be on
// the disk when it is acknowledged.
func TestResentBatchIsSynced(t *testing.T) {
	t.Parallel()
	for name, power := range map[string]bool{"power failure": true, "crash": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var hold atomic.Bool
			syncing, release := make(chan struct{}), make(chan struct{})
			mem, cfg := vfs.NewCrashableMem(), withoutSync()
			cfg.Dir, cfg.Sync = "/data", true
			b := newBox(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind != errorfs.OpFileSyncData || !strings.Contains(op.Path, "topics") || !hold.Swap(false) {
					return nil
				}
				close(syncing)
				<-release
				return syscall.EIO
			})), cfg)
			p, batch := newTopic(b, "t"), recordtest.Values("second").From(1, 0, 1)
			require.NoError(t, appendOne(b.store, p, recordtest.Values("first").From(1, 0, 0)).Err)
			b.store.StopSupervisor()
			hold.Store(true)
			var producer sync.WaitGroup
			producer.Go(func() { appendOne(b.store, p, batch) })
			<-syncing
			require.NoError(t, b.store.Tick())
			newTopic(b, "durable, and with it the checkpoint")
			if power {
				mem = crashed(mem, 0, 1)
				b.reboot()
			}
			close(release)
			producer.Wait()

			b.fs = mem
			b.closeAfterFailedSync()
			b.open()
			require.NoError(t, appendOne(b.store, p, batch).Err)
			b.opts.BootID = func() string { return "last boot" }
			b.lose(0)
			require.Len(t, readLog(t, b.store, p), 2)
		})
	}
}

// A commit whose fsync fails may still be on disk. Whichever commit of a
// compaction fails, the files that the metadata names must still exist.
func TestCompactionWithUncertainCommit(t *testing.T) {
	t.Parallel()
	// The commits announce the new file, and swap it in.
	for failing, records := range []int{4, 3} {
		var left atomic.Int32
		b := boxOn(t, errorfs.Wrap(vfs.NewCrashableMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "/meta/") && left.Add(-1) == 0 {
				return syscall.EIO
			}
			return nil
		})))
		p := newTopic(b, "t", "cleanup.policy", "compact", "segment.bytes", "1048576")
		for _, key := range []string{"a", "b", "b", "c"} {
			require.NoError(t, appendOne(b.store, p, recordtest.New(recordtest.Record{Key: []byte(key), Value: make([]byte, 300_000)})).Err)
		}
		left.Store(int32(failing) + 1)
		b.store.Compact()
		require.ErrorIs(t, b.store.Healthy(t.Context()), syscall.EIO)
		require.NoError(t, b.store.Reopen())
		require.Len(t, readLog(t, b.store, p), records)
	}
}

// The first release could leave an empty file after a failed roll, and then go on
// appending to the segment before it.
func TestEmptyFileInsideSegment(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := fill(b)
	f, err := b.fs.Create(segmentPath(b, p, "10"), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	b.kill()
	require.Len(t, readLog(t, b.store, p), 20)
	require.EqualValues(t, 20, appendOne(b.store, p, recordtest.Values("x")).BaseOffset)
}

// With storage.sync, a crash can leave a segment or a topic's directory whose name
// is not on the disk yet. Records must not be acknowledged before it is.
func TestNamesAreSyncedAfterCrash(t *testing.T) {
	t.Parallel()
	for name, withFile := range map[string]bool{"directory": false, "segment": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := withoutSync()
			cfg.Sync = true
			b := newBox(t, nil, cfg)
			p := newTopic(b, "t")
			crash := crashed(b.fs.(*vfs.MemFS), 100, 1)
			b.close()
			b.fs = crash
			require.NoError(t, b.fs.MkdirAll(b.fs.PathDir(segmentPath(b, p, "0")), 0o700))
			if withFile {
				f, err := b.fs.Create(segmentPath(b, p, "0"), vfs.WriteCategoryUnspecified)
				require.NoError(t, err)
				require.NoError(t, f.Close())
			}
			b.open()
			require.NoError(t, appendOne(b.store, p, recordtest.Values("x")).Err)
			b.reboot()
			b.lose(0)
			require.Len(t, readLog(t, b.store, p), 1)
		})
	}
}
