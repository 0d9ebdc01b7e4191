package embedded_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestSharedLogSyncsOnceForAllPartitions(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		request := v.wideTopic(50)
		v.send(request) // creates the files
		syncs := v.countSyncs()
		v.send(request)
		require.EqualValues(t, 1, syncs.Load())

		before := v.logged()
		put(v.box, request[0].Partition, largeBatch(0))
		require.Len(t, v.logged(), len(before), "a large append is written once")
		v.powerFailure()
		requireLog(v.box, request[0].Partition, 3)
		for _, a := range request[1:] {
			requireLog(v.box, a.Partition, 2)
		}
		require.Empty(t, v.sharedLog())
	})
}

func TestSharedLogIsTrimmedAtABoundedRate(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		request := v.wideTopic(60)
		v.send(request)
		syncs := v.countSyncs()
		v.wait(5*time.Second + 20*time.Millisecond)
		require.InDelta(t, 16+10, syncs.Load(), 2)
		v.wait(time.Second)
		require.Empty(t, v.sharedLog())
		v.powerFailure()
		for _, a := range request {
			requireLog(v.box, a.Partition, 1)
		}
	})
}

func TestSharedLogFailureLeavesAppendsToTheirSegments(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		kind errorfs.OpKind
		err  error
	}{
		"sync": {errorfs.OpFileSyncData, syscall.EIO}, "sync of the directory": {errorfs.OpFileSync, syscall.EIO},
		"write": {errorfs.OpFileWrite, syscall.EIO}, "creation": {errorfs.OpCreate, syscall.EMFILE},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			left := v.fail(1, fault.kind, sharedLogDir, fault.err)
			put(v.box, p, smallBatch("first"))
			require.LessOrEqual(t, left.Load(), int32(0))
			require.Equal(t, isSync(errorfs.Op{Kind: fault.kind}), v.health() != nil)
			require.Contains(t, fmt.Sprint(v.store.Outages()), "shared write-ahead log")
			v.powerFailure()
			requireLog(v.box, p, 1)

			v.fail(1, fault.kind, sharedLogDir, fault.err)
			put(v.box, p, smallBatch("second"))
			v.wait(16 * time.Second)
			require.NoError(t, v.health())
			require.Empty(t, v.store.Outages())
			put(v.box, p, smallBatch("third"))
			require.Contains(t, v.logged(), "third")
		})
	}
}

func TestSharedLogAbandonsFileAfterFailedSync(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p, other := newTopic(v.box, "t"), newTopic(v.box, "other")
		var appends sync.WaitGroup
		release := v.holdSync(sharedLogDir)
		v.begin(&appends, p, recordtest.Values(strings.Repeat("x", 30_000)))
		v.begin(&appends, other, smallBatch("waits for the next commit"))
		release(syscall.EIO)
		appends.Wait()
		v.powerFailure()
		requireLog(v.box, p, 1)
		requireLog(v.box, other, 1)
	})
}

func TestSharedLogShowsNothingBeforeEarlierLargeAppend(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		var appends sync.WaitGroup
		release := v.holdSync(p.Topic.String())
		v.begin(&appends, p, largeBatch(0))
		v.begin(&appends, p, smallBatch("small"))
		assert.Contains(t, v.logged(), "small")
		assert.Zero(t, v.end(p))
		releaseNext := v.holdSync("")
		release(nil)
		appends.Wait() // the small append needs no sync of its own, and neither waits for the mark's
		releaseNext(nil)
		v.powerFailure()
		requireLog(v.box, p, 2)
	})
}

func TestSharedLogIsOvertakenByLargeAppend(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		var appends sync.WaitGroup
		release := v.holdSync(sharedLogDir)
		v.begin(&appends, p, smallBatch("small"))
		v.begin(&appends, p, largeBatch(0))
		assert.EqualValues(t, 2, v.end(p))
		release(nil)
		appends.Wait()
		require.EqualValues(t, 2, v.end(p))
		v.powerFailure()
		requireLog(v.box, p, 2)
	})
}

func TestSharedLogHangs(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		request := v.wideTopic(1)
		release := v.holdSync(sharedLogDir)
		ctx, cancel := context.WithTimeout(t.Context(), 31*time.Second)
		defer cancel()
		assert.ErrorIs(t, v.store.Append(ctx, request)[0].Err, context.DeadlineExceeded)
		assert.ErrorContains(t, v.health(), "has not completed a write")
		assert.Contains(t, fmt.Sprint(v.store.Outages()), "has not completed a write")
		assert.Zero(t, v.end(request[0].Partition))
		release(nil)
		synctest.Wait()
		require.Empty(t, v.store.Outages())
		requireLog(v.box, request[0].Partition, 1)
	})
}

// Linux writes pages in the background, and may forget a failure if nobody has the file open.
func TestSharedLogWritesClosedSegmentAgain(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		v.close()
		v.cfg.OpenFiles = embedded.MinOpenFiles
		v.start()
		request := v.wideTopic(3 * embedded.MinOpenFiles)
		request[0].Batch = recordtest.Values(strings.Repeat("x", 30_000)).Batch(t) // a failed sync may write some pages
		v.send(request)
		p := request[0].Partition
		file, err := v.disk.Attach(func(op errorfs.Op) error {
			if isSync(op) {
				return syscall.EIO
			}
			return nil
		}).Open(segmentPath(v.box, p, "0"))
		require.NoError(t, err)
		require.Error(t, file.SyncData())
		require.True(t, v.disk.HasUnwrittenPages())
		put(v.box, p, smallBatch("opens it again"))
		v.store.Trim()
		require.Empty(t, v.sharedLog())
		v.powerFailure()
		requireLog(v.box, p, 2)
	})
}

func TestSharedLogKeepsSegmentWhoseDeletionIsNotStored(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "retention.bytes", "0")
		put(v.box, p, smallBatch("expires"))
		v.fail(always, errorfs.OpFileWrite, "/meta/", syscall.EIO)
		v.store.Retain()
		v.store.Trim()
		v.crash()
		v.mend()
		v.powerFailure()
		require.EqualValues(t, 1, v.end(p), "an offset would be given twice")
	})
}

func TestSharedLogKeepsOnlySegmentThatCannotBeStored(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		kind errorfs.OpKind
		err  error
	}{"sync": {errorfs.OpFileSyncData, syscall.EIO}, "write": {errorfs.OpFileWriteAt, syscall.ENOSPC}, "open": {errorfs.OpCreate, syscall.EACCES}} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p, other := newTopic(v.box, "t"), newTopic(v.box, "other")
			put(v.box, p, smallBatch("stuck"))
			put(v.box, other, smallBatch("free"))
			v.fail(always, fault.kind, p.Topic.String(), fault.err)
			if name == "sync" {
				v.store.Trim()
				require.NotContains(t, v.logged(), "free")
			}
			v.powerFailure()
			for range 3 {
				_, err := v.store.Bounds(t.Context(), p)
				require.ErrorIs(t, err, backend.ErrStorage)
				put(v.box, other, smallBatch("free"))
				v.wait(36 * time.Second)
				require.Contains(t, v.logged(), "stuck")
				require.NotContains(t, v.logged(), "free")
			}
			require.Equal(t, name != "open", v.store.Close() != nil, "Close reports a failed sync")
			v.mend()
			v.powerFailure()
			requireLog(v.box, p, 1)
			requireLog(v.box, other, 4)
		})
	}
}

func TestSharedLogReplayUsesTheReserve(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("needs space"))
		v.powerOff()
		_, err := v.fs.Create("/data/RESERVE", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		v.inject(func(op errorfs.Op) error {
			if _, err := v.inspect().Stat("/data/RESERVE"); err == nil && op.Kind == errorfs.OpFileWriteAt && strings.Contains(op.Path, "topics") {
				return syscall.ENOSPC
			}
			return nil
		})
		v.start()
		require.NoError(t, v.health())
		requireLog(v.box, p, 1)
	})
}

func TestSharedLogBringsNothingBack(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		deleted := newTopic(v.box, "t")
		trimmed := newTopic(v.box, "trimmed")
		expired := newTopic(v.box, "expired", "retention.bytes", "0")
		for _, p := range []backend.Partition{deleted, trimmed, expired} {
			put(v.box, p, smallBatch("gone"))
		}
		require.NoError(t, v.store.DeleteTopic(t.Context(), deleted.Topic))
		recreated := newTopic(v.box, "t")
		_, err := v.store.DeleteRecords(t.Context(), trimmed, 1)
		require.NoError(t, err)
		v.store.Retain()
		newTopic(v.box, "syncs the removal of the deletion markers")
		require.Contains(t, v.logged(), "gone")
		v.powerFailure()
		require.Empty(t, contents(t, v.fs, "/data/topics"))
		require.Zero(t, v.end(recreated))
		require.EqualValues(t, 1, v.end(trimmed))
		require.EqualValues(t, 1, v.end(expired))
	})
}

func TestSharedLogIsErasedByCompaction(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "cleanup.policy", "compact", "max.compaction.lag.ms", "100")
		put(v.box, p, smallBatch("secret"))
		put(v.box, p, smallBatch("public"))
		v.wait(time.Second)
		v.store.Compact()
		v.powerOff()
		for name, data := range contents(t, v.fs, "/data") {
			require.False(t, bytes.Contains(data, []byte("secret")), name)
		}
		v.start()
		requireLog(v.box, p, 1)
	})
}

func TestSharedLogMustBeGoneBeforeAppends(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{"removal": errorfs.OpRemove, "sync": errorfs.OpFileSync} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			put(v.box, p, smallBatch("old"))
			v.fail(always, kind, sharedLogDir, syscall.EIO)
			for range 2 { // the second may no longer see the file
				require.ErrorIs(t, v.store.Reopen(), syscall.EIO)
				require.Error(t, appendOne(v.store, p, smallBatch("new")).Err)
			}
			v.mend()
			require.NoError(t, v.store.Reopen())
			requireLog(v.box, p, 1)
		})
	}
}

func TestSharedLogIsBounded(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		const limit = 40_000
		v.store.LimitSharedLog(10_000, limit)
		require.NoError(t, v.store.Reopen())
		p := newTopic(v.box, "t")
		v.fail(always, errorfs.OpRemove, sharedLogDir, syscall.EACCES)
		for range 30 {
			put(v.box, p, smallBatch("x"))
			synctest.Wait()
			require.LessOrEqual(t, len(v.logged()), limit)
		}
		v.mend()
		v.powerFailure()
		requireLog(v.box, p, 30)

		v.store.LimitSharedLog(10_000, limit)
		require.NoError(t, v.store.Reopen())
		for range 30 { // its size makes it due, long before the time does
			put(v.box, p, smallBatch("x"))
			synctest.Wait()
			require.Less(t, len(v.logged()), limit/2)
		}
	})
}

func TestSharedLogExistsOnlyWhileItIsNeeded(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "cleanup.policy", "compact", "max.compaction.lag.ms", "100")
		put(v.box, p, smallBatch("a"))
		v.close()
		_, err := v.fs.Stat(sharedLogDir)
		require.Error(t, err)

		v.powerFailure()
		put(v.box, p, smallBatch("b"))
		v.wait(time.Second)
		v.store.Compact()
		put(v.box, p, smallBatch("c"))
		v.powerOff()

		v.cfg.Sync = false
		v.start()
		put(v.box, p, smallBatch("unsynced"))
		require.Empty(t, v.sharedLog())
		v.powerOff()
		v.start()
		require.EqualValues(t, 3, v.end(p))
	})
}

func TestSharedLogInVerifyAndRepair(t *testing.T) {
	t.Parallel()
	for name, damaged := range map[string]bool{"intact": false, "damaged": true} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			for i := range 5 {
				if put(v.box, p, smallBatch(fmt.Sprint("record ", i))); i == 0 {
					v.store.Trim()
				}
			}
			require.NoError(t, v.store.Tick())
			newTopic(v.box, "syncs the checkpoint")
			v.powerOff()
			if !damaged {
				report := repair(v.box)
				require.Empty(t, report.Problems)
				require.EqualValues(t, 5, report.Records)
				v.close()
				return
			}
			for path, data := range v.sharedLog() {
				edit(t, v.fs, path, flipAt(bytes.Index(data, []byte("record 2"))))
			}
			_, err := v.try()
			require.ErrorContains(t, err, "is damaged: restore /data from a backup, or run kafka-gateway storage repair")
			report := repair(v.box)
			require.Len(t, report.Problems, 2, "the log, and the segment with the lost record")
			require.EqualValues(t, 4, report.Records)
			require.Len(t, contents(t, v.fs, report.Quarantine+"/topics/wal"), 1)
			v.close()
		})
	}
}

// A backup copies the metadata, and then the segments and the shared log in either order.
func TestSharedLogInLiveBackup(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		var meta map[string][]byte
		var segments, logs []map[string][]byte
		for i := range 4 {
			if i == 2 {
				v.store.Trim()
			}
			if put(v.box, p, smallBatch("x")); i == 0 {
				meta = contents(t, v.fs, "/data/meta")
			}
			segments, logs = append(segments, contents(t, v.fs, "/data/topics/"+p.Topic.String())), append(logs, v.sharedLog())
		}
		for i, segment := range segments {
			for _, log := range logs {
				b := copyOf(t, v.box, meta, segment, log)
				b.opts.FS = b.fs
				report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
				require.NoError(t, err)
				require.Empty(t, report.Problems)
				require.Greater(t, report.Records, int64(i))
				b.open()
				requireLog(b, p, int(report.Records))
				b.close()
			}
		}
	})
}
