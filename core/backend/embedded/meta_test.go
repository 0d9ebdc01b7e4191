package embedded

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
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/pebblefile"
)

// metaBox is a metadata store that has one table, in virtual time.
type metaBox struct {
	*meta
	t    *testing.T
	disk *tracedDisk
}

func onMeta(t *testing.T, how access, test func(*testing.T, *metaBox)) {
	synctest.Test(t, func(t *testing.T) {
		b := &metaBox{t: t, disk: newTracedDisk()}
		b.open(writeUnsynced)
		require.NoError(t, b.put("old", durable))
		require.NoError(t, b.close())
		b.open(how)
		defer func() { b.abandon() }()
		synctest.Wait()
		test(t, b)
	})
}

func (b *metaBox) open(how access) {
	var err error
	b.meta, err = openMeta("/meta", b.disk, how, zap.NewNop(), func() bool { return false })
	require.NoError(b.t, err)
}

func (b *metaBox) put(value string, how durability) error {
	return b.set([]byte("key"), []byte(value), how)
}

// shown returns the value that clients see.
func (b *metaBox) shown() (text string) {
	assert.NoError(b.t, b.scanSynced([]byte("key"), func(_, value []byte) error { text = string(value); return nil }))
	return text
}

// hold makes operations wait until release is called.
func (b *metaBox) hold(kind errorfs.OpKind, suffix string) (release func()) {
	released := make(chan struct{})
	b.disk.inject(func(op errorfs.Op) error {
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
	b.disk.inject(func(op errorfs.Op) error {
		if op.Kind == kind && strings.HasSuffix(op.Path, ".sst") && attempts.Add(1) <= 100 {
			return syscall.EIO
		}
		return nil
	})
	return &attempts
}

func TestFailedFlushIsRetriedAfterAPause(t *testing.T) {
	onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.put("new", acknowledged))
		attempts := b.failTables(errorfs.OpCreate)
		flushed, err := b.db.AsyncFlush()
		require.NoError(t, err)
		time.Sleep(retryPause * 5 / 2)
		assert.EqualValues(t, 3, attempts.Load())
		b.disk.inject(nil)
		<-flushed
		require.NoError(t, b.failure())
	})
}

func TestFailedReadOfStatisticsIsRetriedAfterAPause(t *testing.T) {
	onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.close())
		attempts := b.failTables(errorfs.OpOpen)
		b.open(writeUnsynced)
		time.Sleep(retryPause * 5 / 2)
		assert.EqualValues(t, 3, attempts.Load())

		began := time.Now()
		_, err := b.get([]byte("key"))
		assert.ErrorIs(t, err, syscall.EIO)
		assert.NoError(t, b.put("new", durable))
		b.fail(syscall.EIO) // or the close would write a table, which has its own pause
		assert.NoError(t, b.close())
		assert.Equal(t, began, time.Now(), "in virtual time, nothing else waits for the pause")
		b.disk.inject(nil)
		b.open(writeUnsynced)
	})
}

func TestCompactionThatCannotReadIsRetriedAfterAPause(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpOpen, errorfs.OpFileReadAt, errorfs.OpLink} { // no table is ever linked
		onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
			b.failTables(kind)
			for range 5 {
				require.NoError(t, b.put("new", acknowledged))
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
	for _, how := range []access{writeUnsynced, volatile} {
		onMeta(t, how, func(t *testing.T, b *metaBox) {
			require.NoError(t, b.put("new", acknowledged))
			b.failTables(errorfs.OpCreate)
			err := b.close()
			assert.ErrorIs(t, b.failure(), syscall.EIO)
			assert.Equal(t, how == volatile, err != nil, "only a store without a log has lost the commit: %v", err)

			b.open(writeUnsynced)
			if how != volatile {
				assert.ErrorIs(t, b.failure(), syscall.EIO)
				assert.Equal(t, "new", b.shown())
			}
		})
	}
}

func TestEndOfAWriteStallIsNoticed(t *testing.T) {
	onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
		release := b.hold(errorfs.OpCreate, ".sst")
		go func() {
			for range 3 {
				assert.NoError(t, b.put(string(make([]byte, memTable*3/4)), buffered))
			}
		}()
		synctest.Wait()
		assert.EqualValues(t, 1, b.flushWaiters.Load())
		release()
		assert.Zero(t, b.flushWaiters.Load(), "or the next background error would fail the store")
	})
}

func TestCommitsDoNotWaitForCompactions(t *testing.T) {
	onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
		defer b.hold(errorfs.OpFileReadAt, ".sst")()
		for i := range 20 { // by default, Pebble stalls at 12 tables
			assert.NoError(t, b.put(fmt.Sprint(i), acknowledged))
			assert.NoError(t, b.db.Flush())
		}
	})
}

func TestManifestIsWrittenBackBeforeItIsUsed(t *testing.T) {
	for _, how := range []access{writeUnsynced, writeSynced} {
		onMeta(t, how, func(t *testing.T, b *metaBox) {
			require.NoError(t, b.close())
			b.disk.fail(errorfs.OpFileWriteAt, "MANIFEST", syscall.EIO)
			b.open(how)
			require.ErrorIs(t, b.failure(), syscall.EIO)
		})
	}
}

func TestNextCommitNotesTheLastSync(t *testing.T) {
	onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.put("synced", durable))
		note := pebblefile.SyncNote(b.lastSynced.Load())
		require.NoError(t, b.put("second", acknowledged))
		require.NoError(t, b.put("third", acknowledged))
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

func TestOnlyStorageSyncHidesACommitDuringItsSync(t *testing.T) {
	for how, want := range map[access]string{writeUnsynced: "new", writeSynced: "old"} {
		onMeta(t, how, func(t *testing.T, b *metaBox) {
			defer b.hold(errorfs.OpFileSyncData, ".log")()
			go func() { assert.NoError(t, b.put("new", durable)) }()
			synctest.Wait()
			// Buffered commits neither wait for the sync nor reveal the commit.
			assert.NoError(t, b.batch().commit(buffered))
			assert.NoError(t, b.set([]byte("other"), []byte("x"), buffered))
			assert.Equal(t, want, b.shown())
		})
	}
}

func TestFailedStoreChangesNothing(t *testing.T) {
	onMeta(t, writeSynced, func(t *testing.T, b *metaBox) {
		b.disk.fail(errorfs.OpFileSyncData, ".log", syscall.EIO)
		require.ErrorIs(t, b.put("unsynced", acknowledged), syscall.EIO)
		require.Equal(t, "old", b.shown())
		require.ErrorIs(t, b.put("rejected", buffered), syscall.EIO)
		value, err := b.get([]byte("key"))
		require.NoError(t, err)
		require.Equal(t, "unsynced", string(value))
		require.NoError(t, b.close())
		b.open(readOnly)
	})
	onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
		b.fail(syscall.EIO)
		b.recovering.Store(true)
		require.NoError(t, b.put("in memory", durable))
		require.Equal(t, "in memory", b.shown())
		require.NoError(t, b.close())
		b.open(writeUnsynced)
		require.Equal(t, "old", b.shown())

		require.NoError(t, b.put("abandoned", buffered))
		b.abandon()
		b.open(readOnly)
		require.Equal(t, "old", b.shown())
	})
}

func TestCommitThatPebbleRefusesFailsTheStore(t *testing.T) {
	for _, sync := range []bool{false, true} {
		onMeta(t, readOnly, func(t *testing.T, b *metaBox) {
			b.sync = sync
			require.ErrorContains(t, b.put("new", acknowledged), "read-only")
			require.Error(t, b.failure())
			require.Equal(t, sync, len(b.unsynced.queue) > 0, "only a synced commit leaves the queue")
		})
	}
}

func TestPanicOfPebbleIsAnError(t *testing.T) {
	onMeta(t, writeUnsynced, func(t *testing.T, b *metaBox) {
		require.NoError(t, b.close())
		require.ErrorContains(t, b.close(), "pebble: closed")

		b.recovering.Store(true)
		err := b.put("new", durable)
		require.ErrorContains(t, err, "pebble: closed")
		require.Equal(t, err, b.close(), "Pebble is not called again")
	})
}
