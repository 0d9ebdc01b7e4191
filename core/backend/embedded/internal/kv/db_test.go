package kv

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv/pebblefile"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// metaBox is a metadata store that has one table, in virtual time.
type metaBox struct {
	*DB
	t    *testing.T
	disk *disktest.Disk
}

func onMeta(t *testing.T, how Access, test func(*testing.T, *metaBox)) {
	synctest.Test(t, func(t *testing.T) {
		b := &metaBox{t: t, disk: disktest.New()}
		b.open(WriteUnsynced)
		require.NoError(t, b.put("old", Durable))
		require.NoError(t, b.Close())
		b.open(how)
		defer func() { b.Abandon() }()
		synctest.Wait()
		test(t, b)
	})
}

func (b *metaBox) open(how Access) {
	var err error
	b.DB, err = Open("/meta", volume.NewFS(b.disk), how, zap.NewNop(), func() bool { return false })
	require.NoError(b.t, err)
}

func (b *metaBox) put(value string, how Guarantee) error {
	return b.Set([]byte("key"), []byte(value), how)
}

// shown returns the value that clients see.
func (b *metaBox) shown() (text string) {
	assert.NoError(b.t, b.ScanSynced([]byte("key"), func(_, value []byte) error { text = string(value); return nil }))
	return text
}

// hold makes operations wait until release is called.
func (b *metaBox) hold(kind errorfs.OpKind, suffix string) (release func()) {
	released := make(chan struct{})
	b.disk.Inject(func(op errorfs.Op) error {
		if op.Kind == kind && strings.HasSuffix(op.Path, suffix) {
			<-released
		}
		return nil
	})
	return func() { close(released); synctest.Wait() }
}

// failTables fails the next 100 operations of a kind on tables, and counts them. The limit ends a
// loop without pauses, which would stop the clock.
func (b *metaBox) failTables(kind errorfs.OpKind) *atomic.Int32 {
	var attempts atomic.Int32
	b.disk.Inject(func(op errorfs.Op) error {
		if op.Kind == kind && strings.HasSuffix(op.Path, ".sst") && attempts.Add(1) <= 100 {
			return syscall.EIO
		}
		return nil
	})
	return &attempts
}

func TestFailedFlushIsRetriedAfterAPause(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.put("new", Acknowledged))
		attempts := b.failTables(errorfs.OpCreate)
		flushed, err := b.db.AsyncFlush()
		require.NoError(t, err)
		time.Sleep(retryPause * 5 / 2)
		assert.EqualValues(t, 3, attempts.Load())
		b.disk.Inject(nil)
		<-flushed
		require.NoError(t, b.Failure())
	})
}

func TestFailedReadOfStatisticsIsRetriedAfterAPause(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.Close())
		attempts := b.failTables(errorfs.OpOpen)
		b.open(WriteUnsynced)
		time.Sleep(retryPause * 5 / 2)
		assert.EqualValues(t, 3, attempts.Load())

		began := time.Now()
		_, err := b.Get([]byte("key"))
		assert.ErrorIs(t, err, syscall.EIO)
		assert.NoError(t, b.put("new", Durable))
		b.Fail(syscall.EIO) // or the close would write a table, which has its own pause
		assert.NoError(t, b.Close())
		assert.Equal(t, began, time.Now(), "in virtual time, nothing else waits for the pause")
		b.disk.Inject(nil)
		b.open(WriteUnsynced)
	})
}

func TestCompactionThatCannotReadIsRetriedAfterAPause(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpOpen, errorfs.OpFileReadAt, errorfs.OpLink} { // no table is ever linked
		onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
			b.failTables(kind)
			for range 5 {
				require.NoError(t, b.put("new", Acknowledged))
				require.NoError(t, b.db.Flush())
			}
			synctest.Wait()
			if kind == errorfs.OpLink {
				assert.Positive(t, b.db.Metrics().Compact.Count, "a working disk causes no pause")
				return
			}
			time.Sleep(5 * retryPause)
			failed := b.db.Metrics().Compact.FailedCount
			assert.Positive(t, failed)
			assert.Less(t, failed, int64(30))
		})
	}
}

func TestFailedFlushEndsAStartAndAClose(t *testing.T) {
	for _, how := range []Access{WriteUnsynced, Volatile} {
		onMeta(t, how, func(t *testing.T, b *metaBox) {
			require.NoError(t, b.put("new", Acknowledged))
			b.failTables(errorfs.OpCreate)
			err := b.Close()
			assert.ErrorIs(t, b.Failure(), syscall.EIO)
			assert.Equal(t, how == Volatile, err != nil, "only a store without a log has lost the commit: %v", err)

			b.open(WriteUnsynced)
			if how != Volatile {
				assert.ErrorIs(t, b.Failure(), syscall.EIO)
				assert.Equal(t, "new", b.shown())
			}
		})
	}
}

func TestFailedBackgroundReadDoesNotFailAWaitingFlush(t *testing.T) {
	// One table is read only for its statistics. Five are also compacted.
	for _, tables := range []int{1, 5} {
		onMeta(t, Volatile, func(t *testing.T, b *metaBox) {
			var slow atomic.Bool
			var failedDuringClose atomic.Int32
			require.NoError(t, b.Close())
			b.disk.Inject(func(op errorfs.Op) error {
				switch {
				case !strings.HasSuffix(op.Path, ".sst"):
				case op.Kind == errorfs.OpOpen:
					if slow.Load() {
						failedDuringClose.Add(1)
					}
					return syscall.EIO
				case op.Kind == errorfs.OpCreate && slow.Load():
					time.Sleep(5 * retryPause)
				}
				return nil
			})
			b.open(Volatile)
			for range tables - 1 {
				require.NoError(t, b.put("flushed", Acknowledged))
				require.NoError(t, b.Flush())
			}
			require.NoError(t, b.put("new", Acknowledged))
			slow.Store(true)
			assert.NoError(t, b.Close())
			assert.Positive(t, failedDuringClose.Load())

			b.disk.Inject(nil)
			b.open(ReadOnly)
			assert.Equal(t, "new", b.shown())
		})
	}
}

func TestEndOfAWriteStallIsNoticed(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		release := b.hold(errorfs.OpCreate, ".sst")
		go func() {
			for range 3 {
				assert.NoError(t, b.put(string(make([]byte, MemTable*3/4)), Buffered))
			}
		}()
		synctest.Wait()
		assert.EqualValues(t, 1, b.flushWaiters.Load())
		release()
		assert.Zero(t, b.flushWaiters.Load(), "or the next failed flush would fail the store")
	})
}

func TestCommitsDoNotWaitForCompactions(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		defer b.hold(errorfs.OpFileReadAt, ".sst")()
		for i := range 20 { // by default, Pebble stalls at 12 tables
			assert.NoError(t, b.put(fmt.Sprint(i), Acknowledged))
			assert.NoError(t, b.db.Flush())
		}
	})
}

func TestManifestIsWrittenBackBeforeItIsUsed(t *testing.T) {
	for _, how := range []Access{WriteUnsynced, WriteSynced} {
		onMeta(t, how, func(t *testing.T, b *metaBox) {
			require.NoError(t, b.Close())
			b.disk.Fail(errorfs.OpFileWriteAt, "MANIFEST", syscall.EIO)
			b.open(how)
			require.ErrorIs(t, b.Failure(), syscall.EIO)
		})
	}
}

func TestNextCommitNotesTheLastSync(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.put("synced", Durable))
		note := pebblefile.SyncNote(b.lastSynced.Load())
		require.NoError(t, b.put("second", Acknowledged))
		require.NoError(t, b.put("third", Acknowledged))
		names, err := b.disk.List("/meta")
		require.NoError(t, err)
		var logs string
		for _, name := range names {
			if strings.HasSuffix(name, ".log") {
				f, err := b.disk.Open("/meta/" + name)
				require.NoError(t, err)
				data, err := io.ReadAll(f)
				require.NoError(t, err)
				logs += string(data)
			}
		}
		require.Equal(t, 1, strings.Count(logs, string(note)))
		require.NotContains(t, logs, string(pebblefile.SyncNote(0)))
	})
}

func TestSyncedCommitIsOneWriteAndOneSync(t *testing.T) {
	onMeta(t, WriteSynced, func(t *testing.T, b *metaBox) {
		b.disk.Take(errorfs.OpFileWrite)
		b.disk.Take(errorfs.OpFileSyncData)
		for range 10 {
			require.NoError(t, b.put("new", Acknowledged))
		}
		require.Equal(t, 10, b.disk.Take(errorfs.OpFileWrite))
		require.Equal(t, 10, b.disk.Take(errorfs.OpFileSyncData))
	})
}

func TestTornCommitIsAGapOnlyIfAnotherFollows(t *testing.T) {
	for commits := 1; commits <= 2; commits++ {
		onMeta(t, WriteSynced, func(t *testing.T, b *metaBox) {
			var log string
			b.disk.Inject(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileWrite {
					log = op.Path
				}
				return nil
			})
			for range commits {
				b.lastSynced.Store(0) // as if they shared a sync
				require.NoError(t, b.put(strings.Repeat("x", 1000), Acknowledged))
			}
			file, err := volume.NewFS(b.disk).OpenFile(log)
			require.NoError(t, err)
			_, err = file.WriteAt(make([]byte, 512), 0)
			require.NoError(t, err)

			findings, err := pebblefile.Inspect(b.disk, "/meta")
			require.NoError(t, err)
			require.Equal(t, commits == 2, findings.Gap != nil)
		})
	}
}

func TestOnlyStorageSyncHidesACommitDuringItsSync(t *testing.T) {
	for how, want := range map[Access]string{WriteUnsynced: "new", WriteSynced: "old"} {
		onMeta(t, how, func(t *testing.T, b *metaBox) {
			defer b.hold(errorfs.OpFileSyncData, ".log")()
			go func() { assert.NoError(t, b.put("new", Durable)) }()
			synctest.Wait()
			// Buffered commits neither wait for the sync nor reveal the commit.
			assert.NoError(t, b.Batch().Commit(Buffered))
			assert.NoError(t, b.Set([]byte("other"), []byte("x"), Buffered))
			assert.Equal(t, want, b.shown())
		})
	}
}

func TestFailedStoreChangesNothing(t *testing.T) {
	onMeta(t, WriteSynced, func(t *testing.T, b *metaBox) {
		b.disk.Fail(errorfs.OpFileSyncData, ".log", syscall.EIO)
		require.ErrorIs(t, b.put("unsynced", Acknowledged), syscall.EIO)
		require.Equal(t, "old", b.shown())
		require.ErrorIs(t, b.put("rejected", Buffered), syscall.EIO)
		value, err := b.Get([]byte("key"))
		require.NoError(t, err)
		require.Equal(t, "unsynced", string(value))
		require.NoError(t, b.Close())
		b.open(ReadOnly)
	})
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		b.Fail(syscall.EIO)
		b.recovering.Store(true)
		require.NoError(t, b.put("in memory", Durable))
		require.Equal(t, "in memory", b.shown())
		require.NoError(t, b.Close())
		b.open(WriteUnsynced)
		require.Equal(t, "old", b.shown())

		require.NoError(t, b.put("abandoned", Buffered))
		b.Abandon()
		b.open(ReadOnly)
		require.Equal(t, "old", b.shown())
	})
}

func TestCommitThatPebbleRefusesFailsTheStore(t *testing.T) {
	for _, sync := range []bool{false, true} {
		onMeta(t, ReadOnly, func(t *testing.T, b *metaBox) {
			b.sync = sync
			require.ErrorContains(t, b.put("new", Acknowledged), "read-only")
			require.Error(t, b.Failure())
			require.Equal(t, sync, len(b.unsynced.queue) > 0, "only a synced commit leaves the queue")
		})
	}
}

func TestPanicOfPebbleIsAnError(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.Close())
		require.ErrorContains(t, b.Close(), "pebble: closed")

		b.recovering.Store(true)
		err := b.put("new", Durable)
		require.ErrorContains(t, err, "pebble: closed")
		require.Equal(t, err, b.Close(), "Pebble is not called again")
	})
}

func TestFatalErrorOfPebbleFailsTheStore(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		metaLogger{b.DB}.Fatalf("cannot %s", "go on")
		require.ErrorContains(t, b.put("new", Buffered), "cannot go on")
	})
}
