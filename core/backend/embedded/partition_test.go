package embedded_test

import (
	"context"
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
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/storage"
)

func inBothModes(t *testing.T, test func(*testing.T, *volumeBox)) {
	t.Parallel()
	for _, sync := range []bool{false, true} {
		onVolume(t, fmt.Sprint("sync=", sync), sync, test)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func (b *box) importAt(p backend.Partition, end int64, batch recordtest.Batch) error {
	batch.BaseOffset = end
	return b.store.Import(b.Context(), []backend.Import{{Partition: p, Source: "s", ExpectedEnd: end, Batches: []record.Batch{batch.Batch(b)}}})[0].Err
}

func (b *box) appendAt(p backend.Partition, end int64, batch recordtest.Batch) error {
	return storage.ConditionalAppenderOf(b.store)(b.Context(), storage.ConditionalAppend{Partition: p, End: end, Batch: batch.Batch(b)})
}

func (b *box) promote(p backend.Partition) error {
	return b.store.AlterTopic(b.Context(), p.Topic, func(map[string]string) (map[string]string, error) { return nil, nil })
}

// checkpointOf saves a partition's checkpoint, if it is due, and describes the stored one.
func (b *box) checkpointOf(p backend.Partition) string {
	require.NoError(b, b.store.Tick())
	_, checkpoint := b.store.State(p)
	return checkpoint
}

func (v *volumeBox) count(matches func(errorfs.Op) bool) *atomic.Int32 {
	var n atomic.Int32
	v.inject(func(op errorfs.Op) error {
		if matches(op) {
			n.Add(1)
		}
		return nil
	})
	return &n
}

func TestPartitionThatIsOfflineRefusesAllAndKeepsItsFiles(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		ctx, s := t.Context(), v.store
		s.StopSupervisor()
		p := newTopic(v.box, "t", "flush.messages", "1", "cleanup.policy", "compact,delete", "retention.bytes", "0", "max.compaction.lag.ms", "1")
		transact(v.box, p, smallBatch("open").From(7, 0, 0))
		var woken <-chan struct{}
		v.inject(func(op errorfs.Op) error {
			if op.Kind != errorfs.OpFileSyncData {
				return nil
			}
			woken, _ = s.Watch([]backend.Partition{p})
			v.mend()
			return syscall.EIO
		})
		require.ErrorIs(t, appendOne(s, p, largeBatch(0)).Err, backend.ErrOutcomeUnknown)
		require.Len(t, woken, 1, "a waiting fetch learns of the failure")

		accesses := v.count(func(op errorfs.Op) bool { return strings.Contains(op.Path, p.Topic.String()) })
		for call, err := range map[string]error{
			"AppendAt":               v.appendAt(p, 2, smallBatch("x")),
			"Import":                 v.importAt(p, 2, smallBatch("x")),
			"WriteMarkers":           s.WriteMarkers(ctx, []backend.Marker{{Partition: p, ProducerID: 7}})[0],
			"ProbeWrite":             s.ProbeWrite(ctx, p),
			"Stable":                 errorOf(s.Stable(ctx, p)),
			"TransactionalProducers": errorOf(s.TransactionalProducers(ctx, p)),
			"DescribeProducers":      errorOf(s.DescribeProducers(ctx, p)),
			"FindTime":               errorOf(s.FindTime(ctx, p, 0)),
		} {
			require.ErrorIs(t, err, backend.ErrStorage, call)
		}
		open, err := s.OpenTransactions(ctx)
		require.NoError(t, err)
		require.Empty(t, open)
		v.wait(time.Second)
		s.Compact()
		s.Retain()
		require.Zero(t, accesses.Load())
		require.Zero(t, v.logs.FilterMessageSnippet("compact").Len())
	})
}

func TestPartitionProbeMeetsWhatAnAppendWould(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		for _, kind := range []errorfs.OpKind{errorfs.OpMkdirAll, errorfs.OpCreate, errorfs.OpFileWriteAt} {
			v.fail(1, kind, p.Topic.String(), syscall.EACCES)
			require.ErrorIs(t, v.store.ProbeWrite(t.Context(), p), syscall.EACCES)
		}
		require.NoError(t, v.store.ProbeWrite(t.Context(), p))
		require.Empty(t, contents(t, v.fs, "/data/topics"))
	})
}

func TestPartitionIsPromotedOnlyOnceItIsSynced(t *testing.T) {
	t.Parallel()
	onVolume(t, "after a flush that could not begin", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		v.fail(always, errorfs.OpOpenDir, p.Topic.String(), syscall.EMFILE)
		require.ErrorIs(t, v.importAt(p, 0, smallBatch("x")), backend.ErrOutcomeUnknown)
		require.ErrorIs(t, v.promote(p), syscall.EMFILE)
		v.mend()
		require.NoError(t, v.promote(p))
		v.powerFailure()
		requireLog(v.box, p, 1)
	})
	onVolume(t, "offline", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		require.NoError(t, v.importAt(p, 0, smallBatch("x")))
		require.NoError(t, v.store.Tick())
		require.NoError(t, v.store.Corrupt(p, "producer"))
		v.powerFailure()
		require.ErrorIs(t, v.promote(p), backend.ErrStorage)
	})
}

// No time passes, so only the writes themselves can notice that the disk fills up.
func TestPartitionLeavesTheMetadataReserve(t *testing.T) {
	t.Parallel()
	large := recordtest.Values(strings.Repeat("x", 1<<19))
	for name, c := range map[string]struct {
		configs []string
		write   func(*box, backend.Partition, int64, recordtest.Batch) error
	}{
		"Append": {nil, func(b *box, p backend.Partition, _ int64, batch recordtest.Batch) error {
			return appendOne(b.store, p, batch).Err
		}},
		"AppendAt": {nil, (*box).appendAt},
		"Import":   {[]string{mirror.SourceConfig, "s"}, (*box).importAt},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := newSmallDisk(100 << 20)
				b := boxOn(t, disk)
				p := newTopic(b, "t", c.configs...)
				b.store.MarkFull()
				require.ErrorIs(t, c.write(b, p, 0, large), backend.ErrStorage)

				disk.setFree(32<<20 + 1<<18)
				require.NoError(t, b.store.Tick())
				require.NoError(t, c.write(b, p, 0, large))
				require.ErrorIs(t, c.write(b, p, 1, large), backend.ErrStorage)
				require.EqualValues(t, 1, b.end(p))
			})
		})
	}
}

func TestPartitionRollsByTheTimeOfItsFirstBatch(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "segment.ms", "1000")
		write := func(times ...int64) {
			for _, ms := range times {
				put(v.box, p, pairs(recordtest.Time+ms, "k=v"))
			}
		}
		write(0, 600, 1200)
		require.EqualValues(t, 2, v.store.Active(p))
		v.close()
		v.start()
		reads := v.count(onSegment(errorfs.OpFileReadAt))
		write(1800, 2200, 2201)
		require.EqualValues(t, 5, v.store.Active(p))
		require.EqualValues(t, 1, reads.Load())
	})
}

func TestPartitionRemembersWhereEachReaderContinues(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		putNumbered(v.box, p, 0, 8)
		read := func(offsets ...int64) {
			for _, offset := range offsets {
				data, _, err := v.store.Read(t.Context(), backend.Read{Partition: p, Offset: offset, MaxBytes: 1500})
				require.NoError(t, err)
				require.Equal(t, offset, split(t, data)[0].BaseOffset)
			}
		}
		read(0, 4)
		reads := v.count(onSegment(errorfs.OpFileReadAt))
		read(1, 5, 2, 6)
		require.EqualValues(t, 4, reads.Load())
	})
}

func TestPartitionReleasesWhatItDeletes(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "retention.bytes", "0")
		put(v.box, p, largeBatch(0))
		put(v.box, p, largeBatch(1))
		require.Contains(t, v.checkpointOf(p), "index")
		woken, stop := v.store.Watch([]backend.Partition{p})
		defer stop()

		require.NoError(t, errorOf(v.store.DeleteRecords(t.Context(), p, 1)))
		require.Len(t, woken, 1, "a waiting fetch learns of the new start")
		<-woken
		v.store.Retain()
		require.Len(t, woken, 1)
		require.NotContains(t, v.checkpointOf(p), "index")

		put(v.box, p, largeBatch(2))
		require.NoError(t, v.store.DeleteTopic(t.Context(), p.Topic))
		require.Zero(t, v.store.OpenFiles())
	})
}

func TestPartitionKeepsFilesWhoseDeletionIsNotStored(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{"read": errorfs.OpFileReadAt, "sync": errorfs.OpFileSyncData} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t", "retention.bytes", "0")
			v.store.Retain() // the first one also reads the producers
			put(v.box, p, largeBatch(0))
			put(v.box, p, largeBatch(1))
			require.NoError(t, v.store.Tick())
			require.NoError(t, v.store.FlushMetadata())
			v.wait(time.Millisecond)
			v.store.DropCache()
			v.fail(1, kind, "meta", syscall.EIO)
			v.store.Retain()
			require.ErrorIs(t, v.health(), syscall.EIO)
			require.Equal(t, 1, v.logs.FilterMessageSnippet("retention failed").Len())
			require.Len(t, contents(t, v.fs, "/data/topics"), 1)
		})
	}
}

func TestPartitionCheckpointsTheExpiryOfProducers(t *testing.T) {
	t.Parallel()
	b, at, idempotent := newCompactBox(t, withoutSync())
	transactional := newTopic(b, "transactional", "retention.ms", "-1")
	put(b, idempotent, pairs(at.ms(), "k=v").From(7, 0, 0))
	mark(b, transactional, 7, 0, abortMarker)
	require.Contains(t, b.checkpointOf(idempotent), "producers")
	at.add(48 * time.Hour)
	b.store.Retain()
	require.NotContains(t, b.checkpointOf(idempotent), "producers")

	newTopic(b, "syncs the checkpoint")
	at.add(-48 * time.Hour) // a producer that is still stored would now be shown
	b.kill()
	producers, err := b.store.TransactionalProducers(t.Context(), transactional)
	require.NoError(t, err)
	require.Empty(t, producers)
}

func TestPartitionIsNotSyncedByItsCompaction(t *testing.T) {
	t.Parallel()
	onVolume(t, "the active segment", false, func(t *testing.T, v *volumeBox) {
		l := newRacedLog(v)
		v.store.Compact()
		_, checkpoint := v.store.State(l.id)
		require.Contains(t, checkpoint, "0 to 12, synced to 9;")
	})
}

func TestPartitionOfAMirrorNamesWhyItRefusesAWrite(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		require.ErrorIs(t, appendOne(v.store, p, smallBatch("x")).Err, backend.ErrMirror)
		require.ErrorIs(t, v.store.RaiseEpoch(t.Context(), p, "another source", 1), backend.ErrNotMirror)
	})
}

func TestSharedLogThatCannotBeOpenedIsReported(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		v.fail(1, errorfs.OpCreate, sharedLogDir, syscall.EMFILE)
		put(v.box, p, smallBatch("in its segment"))
		require.Equal(t, 1, v.logs.FilterMessageSnippet("cannot use the shared write-ahead log").Len())

		v.wait(time.Minute)
		put(v.box, p, smallBatch("in the shared log"))
		v.powerOff()
		v.opts.FS = v.disk.Attach(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpOpen && strings.HasPrefix(op.Path, sharedLogDir) {
				return syscall.EACCES
			}
			return nil
		})
		require.ErrorIs(t, errorOf(embedded.Verify(t.Context(), v.cfg, v.opts)), syscall.EACCES)
	})
}

func TestPartitionReportsARollForCompactionThatFails(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "cleanup.policy", "compact", "max.compaction.lag.ms", "1")
		put(v.box, p, smallBatch("x"))
		v.wait(time.Second)
		v.fail(1, errorfs.OpCreate, p.Topic.String(), syscall.EMFILE)
		v.store.Compact()
		require.Equal(t, 1, v.logs.FilterMessageSnippet("compact").Len())
		v.store.Compact()
		require.EqualValues(t, 1, v.store.Active(p))
	})
}

func TestPartitionIsNotRereadAfterACrashThatKeepsTheCache(t *testing.T) {
	t.Parallel()
	onVolume(t, "unsynced full segments", false, func(t *testing.T, v *volumeBox) {
		v.fail(always, errorfs.OpOpenDir, "topics/", syscall.EMFILE)
		l := newRacedLog(v)
		require.Contains(t, v.checkpointOf(l.id), "synced to 0")
		newTopic(v.box, "syncs the checkpoint")
		v.crash()
		reads := v.count(onSegment(errorfs.OpFileReadAt))
		v.start()
		require.Zero(t, reads.Load())
	})
}

func TestPartitionIsNotRecoveredOnceTheStartIsCanceled(t *testing.T) {
	inBothModes(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("x"))
		v.close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		v.during(0, func(op errorfs.Op) bool {
			return op.Kind == errorfs.OpList && strings.Contains(op.Path, p.Topic.String())
		}, cancel)
		v.store = embedded.New(v.cfg, durabilityCatalog(), v.opts)
		require.ErrorIs(t, v.store.Start(ctx), context.Canceled)
	})
}

func TestPartitionScansARestoredSegmentOnce(t *testing.T) {
	t.Parallel()
	onVolume(t, "longer than recorded", false, func(t *testing.T, v *volumeBox) {
		l := newRacedLog(v)
		v.close()
		file := segmentPath(v.box, l.id, "0")
		whole := contents(t, v.fs, "/data/topics")[file]
		for _, data := range [][]byte{split(t, whole)[0].Bytes, whole} {
			edit(t, v.fs, file, func([]byte) []byte { return data })
			v.start()
			v.close()
		}
		reads := v.count(onSegment(errorfs.OpFileReadAt))
		v.start()
		require.Zero(t, reads.Load())
		requireLog(v.box, l.id, 12)
	})
}

func TestPartitionReportsNoIntactRecordsBehindItsLastBatch(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	putNumbered(b, p, 0, 3)
	failPower(b, p, flipAt(2500))
	report := repair(b)
	require.Len(t, report.Problems, 1)
	require.Contains(t, report.Problems[0].Action, "end the segment before these bytes; keep")
}

func TestSharedLogDamageDoesNotMakeLostPagesDamage(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p, other := newTopic(v.box, "t"), newTopic(v.box, "other")
		put(v.box, other, largeBatch(0))
		put(v.box, other, largeBatch(1))
		putNumbered(v.box, p, 0, 3)
		v.powerOff()
		for name := range v.sharedLog() {
			edit(t, v.fs, name, flipAt(500))
		}
		edit(t, v.fs, segmentPath(v.box, other, "0"), func(data []byte) []byte { return zeroSector(data, 100) })
		report := repair(v.box)
		require.Contains(t, fmt.Sprint(report.Problems), "the shared write-ahead log is damaged")
		require.NotContains(t, fmt.Sprint(report.Problems), other.Topic.String())
	})
}
