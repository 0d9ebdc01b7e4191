package embedded_test

import (
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestConfigAcceptsItsDocumentedMinimums(t *testing.T) {
	t.Parallel()
	cfg := embedded.Config{
		Dir: "d", OpenFiles: 16, RetentionInterval: time.Second,
		Compaction: embedded.Compaction{Interval: 100 * time.Millisecond, Memory: 64 << 10},
	}
	require.NoError(t, cfg.Validate())
	cfg.SizeLimit = "much"
	require.ErrorContains(t, cfg.Validate(), "storage.size_limit")
}

func TestBootIDIsTheSystemsByDefault(t *testing.T) {
	t.Parallel()
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		t.Skip("this system has no boot ID")
	}
	onVolume(t, "after a start", false, func(t *testing.T, v *volumeBox) {
		v.opts.BootID = nil
		v.reopen()
		require.Contains(t, string(contents(t, v.fs, "/data/meta")[metaFile(v.box, ".log")]), `"`+strings.TrimSpace(string(id))+`"`)
	})
}

func TestOnlyANewStoreTakesTheProposedClusterID(t *testing.T) {
	t.Parallel()
	const first, second = "AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg"
	b := &box{TB: t, fs: vfs.NewMem(), cfg: withoutSync()}
	for _, proposed := range []string{first, second} {
		b.opts.ClusterID = proposed
		id, err := b.open().ClusterID(t.Context())
		b.close()
		require.NoError(t, err)
		require.Equal(t, first, id)
	}
}

func moduleParams(t *testing.T) (embedded.Params, *fxtest.Lifecycle, *observer.ObservedLogs) {
	core, logs := observer.New(zap.InfoLevel)
	lifecycle := fxtest.NewLifecycle(t)
	return embedded.Params{Lifecycle: lifecycle, Config: withoutSync(), Catalog: durabilityCatalog(), Log: zap.New(core)}, lifecycle, logs
}

func TestMemoryModuleIgnoresTheDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, lifecycle, logs := moduleParams(t)
		p.Config.Dir = t.TempDir()
		p.Config.MustExist = true
		store := embedded.ProvideInMemory(p).(*embedded.Store)
		defer lifecycle.RequireStart().RequireStop()
		dir, err := store.LogDir(t.Context())
		require.NoError(t, err)
		require.Equal(t, "memory", dir.Path)
		require.Equal(t, "storage", logs.FilterMessage("store opened").All()[0].LoggerName)
	})
}

func TestModuleUsesTheOptionsThatItIsGiven(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, lifecycle, logs := moduleParams(t)
		p.Options = embedded.Options{FS: vfs.NewMem(), Log: zap.NewNop()}
		embedded.ProvideInMemory(p)
		lifecycle.RequireStart().RequireStop()
		require.NotEmpty(t, contents(t, p.Options.FS, "/memory"))
		require.Empty(t, logs.All())
	})
}

func TestModuleHasMetricsOfASizeLimitOnlyIfOneIsSet(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"", "1GiB"} {
		synctest.Test(t, func(t *testing.T) {
			p, lifecycle, _ := moduleParams(t)
			registry := prometheus.NewRegistry()
			p.Metrics = registry
			p.Config.SizeLimit = limit
			embedded.ProvideInMemory(p)
			defer lifecycle.RequireStart().RequireStop()
			metrics, err := registry.Gather()
			require.NoError(t, err)
			require.Equal(t, limit != "", len(metrics) > 0)
		})
	}
}

// A restored copy does not know the epochs that were served after it was taken.
func TestModuleStopsOnlyOnceTheNextStartGetsAHigherEpoch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
		b := newBox(t, nil, withoutSync())
		topic := newTopic(b, "t").Topic
		b.close()
		epochOfACopy := func() int32 {
			p, lifecycle, _ := moduleParams(t)
			p.Config = b.cfg
			p.Options.FS = crashed(b.fs.(*vfs.MemFS), 100, 1)
			store := embedded.Provide(p).(*embedded.Store)
			defer lifecycle.RequireStart().RequireStop()
			return store.LeaderEpoch(topic)
		}
		first := epochOfACopy()
		require.Greater(t, epochOfACopy(), first)
	})
}

func TestCloseRemovesTheProbeAndReportsAFailedSync(t *testing.T) {
	t.Parallel()
	onVolume(t, "a segment", false, func(t *testing.T, v *volumeBox) {
		v.wait(6 * time.Second)
		require.True(t, v.has("/data/PROBE"))
		put(v.box, newTopic(v.box, "t"), recordtest.Values("x"))
		v.fail(1, errorfs.OpFileSyncData, "topics", syscall.EIO)
		require.ErrorIs(t, v.store.Close(), syscall.EIO)
		require.False(t, v.has("/data/PROBE"))
		require.NoError(t, v.store.Close())
	})
}

func TestCloseReportsAFailedReopening(t *testing.T) {
	t.Parallel()
	onVolume(t, "once", false, func(t *testing.T, v *volumeBox) {
		v.fail(1, errorfs.OpList, "topics", syscall.EIO)
		require.ErrorIs(t, v.store.Reopen(), syscall.EIO)
		require.ErrorIs(t, v.store.Close(), syscall.EIO)
		require.Equal(t, backend.ErrUnavailable, v.health())
	})
}

func TestReopeningWakesWaitingFetches(t *testing.T) {
	t.Parallel()
	onVolume(t, "until they stop watching", false, func(t *testing.T, v *volumeBox) {
		ps := []backend.Partition{newTopic(v.box, "t")}
		waiting, stop := v.store.Watch(ps)
		defer stop()
		stopped, stopNow := v.store.Watch(ps)
		stopNow()
		require.Empty(t, waiting)
		require.NoError(t, v.store.Reopen())
		require.Len(t, waiting, 1)
		require.Empty(t, stopped)
	})
}

func TestRetentionRunsAtItsInterval(t *testing.T) {
	t.Parallel()
	onVolume(t, "while the disk has space", false, func(t *testing.T, v *volumeBox) {
		v.cfg.RetentionInterval = 7 * time.Second
		v.reopen()
		p := newTopic(v.box, "t", "retention.bytes", "0")
		put(v.box, p, recordtest.Values("x"))
		v.wait(6 * time.Second)
		requireLog(v.box, p, 1)
		v.wait(time.Second)
		requireLog(v.box, p, 0)
	})
}

func TestStartOnAFullDiskNeedsNoSyncOfADirectory(t *testing.T) {
	t.Parallel()
	onVolume(t, "storage.sync", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, recordtest.Values("x"))
		v.close()
		v.inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileSync && op.Path == "/data/topics" {
				return syscall.ENOSPC
			}
			return nil
		})
		v.open()
		requireLog(v.box, p, 1)
	})
}

func TestStartTakesNoCommitForALossThatItCannotShow(t *testing.T) {
	t.Parallel()
	onVolume(t, "at the end, or of an offline or unknown partition", false, func(t *testing.T, v *volumeBox) {
		p, offline := newTopic(v.box, "t"), newTopic(v.box, "offline")
		put(v.box, offline, recordtest.Values("x"))
		v.commitOffset("g", p, 0)
		v.commitOffset("g", offline, 1)
		require.NoError(t, v.store.SetMetadata("o\x00\x00\x00\x01g"+unknownPartition, "\x01"))
		v.crash()
		v.reboot()
		v.fail(always, errorfs.OpOpen, offline.Topic.String(), syscall.EACCES)
		v.start()
		require.Equal(t, 1, v.logLines("cannot be read and is offline"))
		require.Zero(t, v.logLines("beyond the partition's end"))
	})
}

func TestStartAfterAPowerFailureNeedsTheCommittedOffsets(t *testing.T) {
	t.Parallel()
	onVolume(t, "an unreadable block", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, recordtest.Values("x"))
		random := rand.NewChaCha8([32]byte{})
		for group := range 40 { // they fill blocks of their own
			metadata := make([]byte, 4000)
			_, _ = random.Read(metadata) // never fails
			commit := backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{Metadata: string(metadata)}}
			require.NoError(t, v.store.CommitOffsets(t.Context(), strconv.Itoa(group), []backend.Commit{commit}))
		}
		require.NoError(t, v.store.FlushMetadata())
		v.halt()
		var checked atomic.Bool // the check of the metadata reads them too, before the segments are listed
		v.inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpList && strings.HasSuffix(op.Path, p.Topic.String()) {
				checked.Store(true)
			}
			if checked.Load() && op.Kind == errorfs.OpFileReadAt && op.Offset > 20_000 && op.Offset < 60_000 {
				return syscall.EIO
			}
			return nil
		})
		v.reboot()
		require.ErrorIs(t, v.tryAndClose(), syscall.EIO)
	})
}

func TestStartFailsIfItCannotBeRecorded(t *testing.T) {
	t.Parallel()
	onVolume(t, "a failed sync", false, func(t *testing.T, v *volumeBox) {
		v.close()
		v.fail(1, errorfs.OpFileSyncData, "/data/meta", syscall.EIO)
		require.ErrorIs(t, v.tryAndClose(), syscall.EIO)
	})
}

func TestStartMeasuresTheDiskAndCloseReservesSpaceOnIt(t *testing.T) {
	t.Parallel()
	b := boxOn(t, newSmallDisk(20<<20))
	require.False(t, b.store.HasRoom())
	require.NotContains(t, contents(t, b.fs, "/data"), "/data/RESERVE")
	b.close()
	require.Contains(t, contents(t, b.fs, "/data"), "/data/RESERVE")
}

// A volume can lose its unsynced pages without a reboot.
func TestStartWithStorageSyncTakesACrashForAPowerFailure(t *testing.T) {
	t.Parallel()
	onVolume(t, "a gap in the metadata log", true, func(t *testing.T, v *volumeBox) {
		v.store.WriteUnsynced("first")
		v.store.WriteUnsynced("second")
		v.halt()
		edit(t, v.fs, metaFile(v.box, ".log"), wipe("first"))
		require.NoError(t, v.tryAndClose())
	})
}

func TestOnlyAStoreThatSyncsToAVolumeUsesTheSharedLog(t *testing.T) {
	t.Parallel()
	onVolume(t, "without storage.sync", false, func(t *testing.T, v *volumeBox) {
		put(v.box, newTopic(v.box, "t"), recordtest.Values("x"))
		require.Empty(t, v.sharedLog())
	})
	onVolume(t, "in memory", true, func(t *testing.T, v *volumeBox) {
		v.opts.Volatile = true
		v.reopen()
		put(v.box, newTopic(v.box, "t"), recordtest.Values("x"))
		require.Empty(t, v.sharedLog())
	})
}

func TestNoSegmentStaysOpenAfterTheStoreHasStopped(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*volumeBox) *embedded.Store{
		"a shutdown": func(v *volumeBox) *embedded.Store {
			require.NoError(v, v.store.Close())
			return v.store
		},
		"a failed reopening": func(v *volumeBox) *embedded.Store {
			v.fail(1, errorfs.OpList, "topics", syscall.EIO)
			require.Error(v, v.store.Reopen())
			return v.store
		},
		"a start that fails after it has written a segment": func(v *volumeBox) *embedded.Store {
			require.NoError(v, v.store.SetMetadata("p", "\x01\xff"))
			v.halt()
			store, err := v.try()
			require.ErrorContains(v, err, "leader epoch")
			return store
		},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			put(v.box, newTopic(v.box, "t"), recordtest.Values("x"))
			require.Equal(t, 1, v.store.OpenFiles())
			require.Zero(t, stop(v).OpenFiles())
		})
	}
}

func TestFailureOfTheMetadataIsNotLoggedAgainForEachCheckpoint(t *testing.T) {
	t.Parallel()
	onVolume(t, "until the store reopens", false, func(t *testing.T, v *volumeBox) {
		v.store.StopSupervisor()
		v.failMetadata()
		v.wait(6 * time.Second)
		require.Zero(t, v.logLines("checkpoint failed"))
	})
}

func TestStartAppliesFlushMsToWhatACrashHasLeftUnsynced(t *testing.T) {
	t.Parallel()
	onVolume(t, "without another append", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "flush.ms", "1000")
		put(v.box, p, recordtest.Values("x"))
		v.crash()
		v.start()
		require.Zero(t, v.store.Durable(p))
		v.wait(time.Second)
		require.EqualValues(t, 1, v.store.Durable(p))
	})
}

func TestCompactionUsesItsMemoryForManyKeysAtOnce(t *testing.T) {
	t.Parallel()
	onVolume(t, "the default", false, func(t *testing.T, v *volumeBox) {
		const keys = 100
		p := newTopic(v.box, "t", "cleanup.policy", "compact", "segment.ms", "1000")
		for i := range 2 * keys {
			put(v.box, p, pairs(time.Now().UnixMilli(), strconv.Itoa(i%keys)+"=v"))
		}
		v.wait(2 * time.Second)
		put(v.box, p, pairs(time.Now().UnixMilli(), "next=segment"))
		reads := v.count(onSegment(errorfs.OpFileReadAt))
		v.store.Compact()
		require.Less(t, reads.Load(), int32(keys))
		requireLog(v.box, p, keys+1)
	})
}
