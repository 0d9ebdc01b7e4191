package embedded_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

const sharedLogFails = "cannot use the shared write-ahead log"

// limitOpenFiles restarts the store with few open files, and returns a function that closes all earlier ones.
func (v *volumeBox) limitOpenFiles() (evict func()) {
	v.close()
	v.cfg.OpenFiles = embedded.MinOpenFiles
	v.start()
	request := v.wideTopic(3 * embedded.MinOpenFiles)
	return func() { v.send(request) }
}

func TestTrimWritesNothingToAnOpenSegment(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("a"))
		require.Zero(t, v.store.BatchesBehindAGap(p))
		v.fail(always, errorfs.OpFileWriteAt, p.Topic.String(), syscall.EIO)
		v.store.Trim()
		require.Empty(t, v.sharedLog())
	})
}

func TestBusySegmentIsSyncedBeforeTheTrim(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		left := v.fail(always, errorfs.OpFileSyncData, p.Topic.String(), nil)
		send := func(batches int) {
			for range batches {
				synctest.Wait()
				_ = appendOne(v.store, p, recordtest.Values(strings.Repeat("x", 60_000))) // the last one meets the failure
			}
			synctest.Wait()
		}
		send(11)
		require.EqualValues(t, 2, always-left.Load(), "after the fifth and the tenth")

		v.fail(1, errorfs.OpFileSyncData, p.Topic.String(), syscall.EIO)
		send(4)
		require.Error(t, v.health())
		v.powerFailure()
		require.GreaterOrEqual(t, v.end(p), int64(14))
	})
}

func TestTrimKeepsAndReportsSegmentThatCannotBeWritten(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{"open": errorfs.OpCreate, "write": errorfs.OpFileWriteAt} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			evict := v.limitOpenFiles()
			p := newTopic(v.box, "t")
			put(v.box, p, smallBatch("stuck"))
			evict()
			v.fail(1, kind, p.Topic.String(), syscall.EIO)
			v.store.Trim()
			require.Contains(t, v.logged(), "stuck")
			require.Contains(t, fmt.Sprint(v.store.Outages()), "shared write-ahead log")

			v.fail(always, errorfs.OpOpen, p.Topic.String(), syscall.EIO) // a read-only file would be of no use
			v.store.Trim()
			require.Empty(t, v.sharedLog())
			v.mend()
			v.powerFailure()
			requireLog(v.box, p, 1)
		})
	}
}

func TestTrimWritesNoEntryOfADeletedSegmentToAnother(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		evict := v.limitOpenFiles()
		p := newTopic(v.box, "t", "segment.ms", "1000")
		put(v.box, p, smallBatch("deleted").At(time.Now().UnixMilli()))
		v.wait(2 * time.Second)
		put(v.box, p, largeBatch(0).At(time.Now().UnixMilli()))
		_, err := v.store.DeleteRecords(t.Context(), p, 1)
		require.NoError(t, err)
		evict()
		require.Contains(t, v.logged(), "deleted")
		v.store.Trim()
		require.Empty(t, v.sharedLog())
		files := contents(t, v.fs, "/data/topics/"+p.Topic.String())
		require.Len(t, files, 1)
		require.False(t, bytes.Contains(files[segmentPath(v.box, p, "1")], []byte("deleted")))
	})
}

func TestTrimBlamesTheSharedLogOnlyForItsOwnFailures(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(*volumeBox, backend.Partition){
		"a failed sync of a segment": func(v *volumeBox, p backend.Partition) {
			v.fail(1, errorfs.OpFileSyncData, p.Topic.String(), syscall.EIO)
			v.store.Trim()
			require.Error(v, v.health())
		},
		"a segment that expires meanwhile": func(v *volumeBox, p backend.Partition) {
			var expired atomic.Bool
			v.inject(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileWriteAt && strings.Contains(op.Path, p.Topic.String()) && !expired.Swap(true) {
					v.store.Retain()
				}
				return nil
			})
			v.store.Trim()
			require.True(v, expired.Load())
		},
		"a shutdown": func(v *volumeBox, _ backend.Partition) {
			v.wait(5*time.Second + 10*time.Millisecond)
			require.NotEmpty(v, v.sharedLog())
			v.close()
		},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			evict := v.limitOpenFiles()
			p := newTopic(v.box, "t", "retention.bytes", "0")
			put(v.box, p, smallBatch("a"))
			evict()
			disturb(v, p)
			require.Zero(t, v.logLines(sharedLogFails))
		})
	}
}

func TestShutdownWarnsOfRecordsInTheSharedLog(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		put(v.box, newTopic(v.box, "t"), smallBatch("a"))
		v.fail(always, errorfs.OpRemove, sharedLogDir, syscall.EACCES)
		v.close()
		require.Equal(t, 1, v.logLines("which the next start replays"))
	})
}

func TestSharedLogYieldsTheSpaceOfAFullDisk(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p, state := newTopic(v.box, "t"), newTopic(v.box, mirror.DefaultStateTopic)
		v.store.KeepSpaceFor(mirror.DefaultStateTopic)
		v.fail(1, errorfs.OpFileWrite, sharedLogDir, syscall.ENOSPC)
		put(v.box, p, smallBatch("a"))
		require.Equal(t, 1, v.logLines("disk is full"))
		require.Zero(t, v.logLines(sharedLogFails))

		v.store.Trim()
		synctest.Wait() // for the measurement that the failure has started
		v.store.MarkFull()
		put(v.box, state, smallBatch("written once"))
		require.Empty(t, v.sharedLog())
	})
}

// Recovery itself would succeed, and take the short file for the whole log.
func TestFailedReplayLeavesItsPartitionOffline(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{"stat": errorfs.OpStat, "open": errorfs.OpCreate} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			put(v.box, p, smallBatch("a"))
			v.fail(1, kind, segmentPath(v.box, p, "0"), syscall.EACCES)
			v.powerFailure()
			require.ErrorIs(t, appendOne(v.store, p, smallBatch("would take its offset")).Err, backend.ErrStorage)
			v.powerFailure()
			requireLog(v.box, p, 1)
		})
	}
}

func TestFailedReplayOfADeletedTopicHarmsNothing(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		deleted, p := newTopic(v.box, "deleted"), newTopic(v.box, "t")
		put(v.box, deleted, smallBatch("gone"))
		put(v.box, p, smallBatch("a"))
		require.NoError(t, v.store.DeleteTopic(t.Context(), deleted.Topic))
		left := v.fail(1, errorfs.OpStat, segmentPath(v.box, deleted, "0"), syscall.EIO)
		v.powerFailure()
		require.Zero(t, left.Load())
		requireLog(v.box, p, 1)
		v.store.Trim()
		require.Empty(t, v.sharedLog())
	})
}

func TestReplayKeepsTheReserveThatItDoesNotNeed(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		put(v.box, newTopic(v.box, "t"), smallBatch("a"))
		v.powerOff()
		left := v.fail(1, errorfs.OpRemove, "/data/RESERVE", syscall.EIO)
		v.start()
		require.EqualValues(t, 1, left.Load())
	})
}

func TestRepairKeepsDamagedSharedLogThatItCannotSetAside(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("damaged"))
		put(v.box, p, smallBatch("intact"))
		v.powerOff()
		for path, data := range v.sharedLog() {
			edit(t, v.fs, path, flipAt(bytes.Index(data, []byte("damaged"))))
		}
		v.opts.FS = v.disk.Attach(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpMkdirAll && strings.HasSuffix(op.Path, "topics/wal") {
				return syscall.EACCES
			}
			return nil
		})
		_, err := embedded.Repair(t.Context(), v.cfg, v.opts)
		require.ErrorContains(t, err, "aside")
		require.Contains(t, v.logged(), "intact")
	})
}
