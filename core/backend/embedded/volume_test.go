package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/test/simdisk"
)

// volumeBox is a store on a disk with a page cache, in virtual time.
type volumeBox struct {
	*box
	disk    *simdisk.Disk
	process *simdisk.FS
	fault   atomic.Pointer[errorfs.InjectorFunc]
	logs    *observer.ObservedLogs
}

func onVolume(t *testing.T, name string, sync bool, test func(*testing.T, *volumeBox)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			v := &volumeBox{box: &box{TB: t, cfg: withoutSync()}, disk: simdisk.New(1)}
			v.cfg.Dir = "/data"
			v.cfg.Sync = sync
			v.cfg.Compaction.Interval = time.Hour
			v.cfg.Compaction.Rate = 0
			core, logs := observer.New(zap.InfoLevel)
			v.opts.BootID = func() string { return "boot" }
			v.opts.Log = zap.New(core)
			v.logs = logs
			v.start()
			defer v.crash()
			test(t, v)
		})
	})
}

func (v *volumeBox) start() {
	v.process = v.disk.Attach(func(op errorfs.Op) error {
		if fault := v.fault.Load(); fault != nil {
			return (*fault)(op)
		}
		return nil
	})
	v.fs = v.process
	v.open()
}

func (v *volumeBox) crash() {
	v.process.Kill()
	if v.store != nil {
		_ = v.store.Close()
	}
}

// remount takes the volume away without a reboot, which loses all that is not synced.
func (v *volumeBox) remount() {
	v.crash()
	v.disk = v.disk.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), 0)
	v.start()
}

// powerFailure is remount with a reboot.
func (v *volumeBox) powerFailure() {
	boot := fmt.Sprint(rand.Uint64())
	v.opts.BootID = func() string { return boot }
	v.remount()
}

func (v *volumeBox) inject(fault errorfs.InjectorFunc) { v.fault.Store(&fault) }
func (v *volumeBox) mend()                             { v.fault.Store(nil) }

// fail fails so many operations of a kind on the paths that contain a text, and returns the number left.
func (v *volumeBox) fail(times int32, kind errorfs.OpKind, path string, err error) *atomic.Int32 {
	var left atomic.Int32
	left.Store(times)
	v.inject(func(op errorfs.Op) error {
		if op.Kind == kind && strings.Contains(op.Path, path) && left.Add(-1) >= 0 {
			return err
		}
		return nil
	})
	return &left
}

func (v *volumeBox) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (v *volumeBox) health() error { return v.store.Healthy(v.Context()) }

func (v *volumeBox) reopenings() int { return v.logs.FilterMessageSnippet("store reopened").Len() }

const always = 1 << 30

func largeBatch(sequence int32) recordtest.Batch {
	return recordtest.Values(strings.Repeat("x", 70_000)).From(1, 0, sequence)
}

// The pages of a failed sync stay readable, and the next sync succeeds without them.
func TestRetryAfterFailedSyncIsStored(t *testing.T) {
	t.Parallel()
	for ending, end := range map[string]func(*volumeBox){
		"reopening": func(v *volumeBox) { v.wait(2 * time.Second) },
		"restart":   func(v *volumeBox) { v.closeAfterFailedSync(); v.start() },
		"eviction":  func(v *volumeBox) { v.crash(); v.disk.Evict(); v.start() },
		"crash before the failure is recorded": func(v *volumeBox) {
			require.NoError(v, v.fs.Remove("/data/SYNC_FAILED"))
			v.crash()
			v.start()
		},
		"repair": func(v *volumeBox) {
			v.closeAfterFailedSync()
			_, err := embedded.Repair(v.Context(), v.cfg, v.opts)
			require.NoError(v, err)
			v.start()
		},
		"failures during recovery": func(v *volumeBox) {
			for _, kind := range []errorfs.OpKind{errorfs.OpFileWriteAt, errorfs.OpFileSyncData} {
				v.fail(always, kind, "topics", syscall.EIO)
				v.wait(time.Minute)
			}
			v.mend()
			v.wait(time.Minute)
		},
	} {
		for setting, configs := range map[string][]string{"storage.sync": nil, "flush.messages": {"flush.messages", "1"}} {
			onVolume(t, setting+"/"+ending, configs == nil, func(t *testing.T, v *volumeBox) {
				p := newTopic(v.box, "t", configs...)
				for i := range int32(3) {
					put(v.box, p, largeBatch(i))
				}
				v.inject(func(op errorfs.Op) error {
					if op.Kind != errorfs.OpFileSyncData || !strings.Contains(op.Path, "topics") {
						return nil
					}
					require.NoError(t, v.store.Tick()) // a checkpoint that is ahead of the disk
					newTopic(v.box, "syncs the checkpoint")
					return syscall.EIO
				})
				require.ErrorIs(t, appendOne(v.store, p, largeBatch(3)).Err, backend.ErrOutcomeUnknown)
				v.mend()
				require.ErrorIs(t, v.health(), syscall.EIO)

				end(v)
				require.NoError(t, v.health())
				got := appendOne(v.store, p, largeBatch(3))
				require.NoError(t, got.Err)
				require.EqualValues(t, 3, got.BaseOffset)
				require.NotContains(t, contents(t, v.fs, "/data"), "/data/SYNC_FAILED")
				v.powerFailure()
				requireLog(v.box, p, 4)
			})
		}
	}
}

// A topic without flush settings promises that a clean shutdown stores everything.
func TestFullSegmentIsWrittenAgainAfterFailedSync(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*volumeBox){
		"reopening": func(v *volumeBox) { v.wait(2 * time.Second) },
		"crash":     func(v *volumeBox) { v.crash(); v.start() },
	} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t", "segment.bytes", "1048576")
			for i := range int32(14) {
				put(v.box, p, largeBatch(i))
			}
			require.NoError(t, v.store.Tick())
			newTopic(v.box, "syncs the checkpoint")
			v.fail(1, errorfs.OpFileSyncData, "topics", syscall.EIO)
			put(v.box, p, largeBatch(14))
			synctest.Wait()
			require.ErrorIs(t, v.health(), syscall.EIO)
			end(v)
			v.close()
			v.start()
			v.powerFailure()
			requireLog(v.box, p, 15)
		})
	}
}

// Pebble replaces its log with a table, and says so in its manifest.
func TestMetadataSurvivesFailedSyncs(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"MANIFEST", ".log", ".sst"} {
		onVolume(t, file, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			require.NoError(t, commitAt(v.box, p, 7))
			var failed atomic.Bool
			v.inject(func(op errorfs.Op) error {
				if isSync(op) && strings.Contains(op.Path, file) && !failed.Swap(true) {
					return syscall.EIO
				}
				return nil
			})
			_ = v.store.Close()
			require.True(t, failed.Load())
			v.start()
			v.powerFailure()
			require.EqualValues(t, 7, committed(v.box, p))
		})
	}
}

func TestVolumeReturnsWithinOneBoot(t *testing.T) {
	t.Parallel()
	for setting, configs := range map[string][]string{"storage.sync": nil, "flush.messages": {"flush.messages", "1"}} {
		onVolume(t, setting, configs == nil, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t", configs...)
			for i := range int32(3) {
				put(v.box, p, largeBatch(i))
			}
			v.crash()
			v.fs = v.disk.Attach(func(errorfs.Op) error { return nil })
			edit(t, v.fs, segmentPath(v.box, p, "0"), func(data []byte) []byte { clear(data[100<<10:][:4096]); return data })
			v.start()
			got := appendOne(v.store, p, largeBatch(1))
			require.Equal(t, backend.Appended{BaseOffset: 1, AppendTime: -1}, got)
			requireLog(v.box, p, 2)
		})
	}
	onVolume(t, "metadata log", true, func(t *testing.T, v *volumeBox) {
		v.store.WriteUnsynced("first")
		v.store.WriteUnsynced("second")
		v.crash()
		v.fs = v.disk.Attach(func(errorfs.Op) error { return nil })
		edit(t, v.fs, metaFile(v.box, ".log"), wipe("first"))
		v.start()
		require.Equal(t, 1, v.logs.FilterMessageSnippet("metadata log was torn").Len())
	})
}

func TestHungVolumeIsNotReady(t *testing.T) {
	t.Parallel()
	for name, path := range map[string]string{"idle": "/data", "one segment": "/data/topics"} {
		for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileSyncData} {
			if name != "idle" && kind == errorfs.OpCreate {
				continue
			}
			onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
				p := newTopic(v.box, "t")
				thawed, appended := make(chan struct{}), make(chan error, 1)
				v.inject(func(op errorfs.Op) error {
					if op.Kind == kind && strings.HasPrefix(op.Path, path) && !strings.Contains(op.Path, "meta") {
						<-thawed
					}
					return nil
				})
				if name != "idle" {
					go func() { appended <- appendOne(v.store, p, largeBatch(0)).Err }()
				} else {
					appended <- nil
				}
				v.wait(29 * time.Second)
				early := v.health()
				v.wait(6 * time.Second)
				late := v.health()
				close(thawed)
				synctest.Wait()
				require.NoError(t, early)
				require.ErrorContains(t, late, "has not completed a write for 30s")
				require.NoError(t, errors.Join(<-appended, v.health()))
				require.Zero(t, v.reopenings())
			})
		}
	}
}

func TestSlowVolumeStaysReady(t *testing.T) {
	t.Parallel()
	onVolume(t, "a full segment takes minutes", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "segment.bytes", "1048576")
		v.inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "topics") {
				time.Sleep(3 * time.Minute)
			} else if strings.HasSuffix(op.Path, "PROBE") {
				time.Sleep(12 * time.Second)
			}
			return nil
		})
		for i := range int32(15) {
			put(v.box, p, largeBatch(i))
		}
		for range 200 {
			v.wait(time.Second)
			require.NoError(t, v.health())
		}
		require.EqualValues(t, 14, v.store.Durable(p))
		v.mend()
	})
}

func TestFailedVolumeIsNotReady(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind         errorfs.OpKind
		err          error
		fails, mount bool
	}{
		"device fails":          {errorfs.OpFileSyncData, syscall.EIO, true, false},
		"file system shut down": {errorfs.OpCreate, syscall.EIO, true, true},
		"read-only":             {errorfs.OpFileWriteAt, syscall.EROFS, true, true},
		"full":                  {errorfs.OpFileWriteAt, syscall.ENOSPC, false, false},
		"out of descriptors":    {errorfs.OpCreate, syscall.EMFILE, false, false},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			v.fail(always, c.kind, "/data", c.err)
			v.wait(5 * time.Second)
			err := v.health()
			require.Equal(t, c.fails, errors.Is(err, c.err), err)
			require.Equal(t, c.mount, errors.As(err, new(interface{ NeedsMount() })))
			require.Equal(t, c.mount, problem.StrandedBy(v.store)() != nil)
			require.Equal(t, c.mount, strings.Contains(fmt.Sprint(err), "needs a new mount"))
			v.wait(time.Minute + 500*time.Millisecond)
			require.LessOrEqual(t, v.logs.FilterLevelExact(zap.ErrorLevel).Len(), 1, "the failure is logged once")
			v.mend()
			v.wait(time.Second)
			require.NoError(t, v.health())
			require.Zero(t, v.reopenings())
		})
	}
}

func TestUnreadablePartitionIsRetriedAFewTimes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		times      int32
		err        error
		reopenings int
	}{
		"once":          {1, syscall.EIO, 1},
		"damaged":       {always, syscall.EIO, 3},
		"no permission": {always, syscall.EACCES, 0},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			put(v.box, p, largeBatch(0))
			v.crash()
			v.fail(c.times, errorfs.OpOpen, "topics", c.err)
			v.start()
			require.NoError(t, v.health())
			v.wait(10 * time.Minute)
			require.NoError(t, v.health())
			require.Equal(t, c.reopenings, v.reopenings())
			_, err := v.store.Bounds(t.Context(), p)
			require.Equal(t, c.times == always, err != nil)
		})
	}
}

// The batches are larger than the buffer, so that recovery reads the damaged one several times.
func TestRecoveryIgnoresNoFailedReadOrWrite(t *testing.T) {
	t.Parallel()
	onVolume(t, "storage.sync", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		for range 3 {
			put(v.box, p, recordtest.Values(strings.Repeat("x", 1100<<10)))
		}
		v.crash()
		edit(t, v.disk.Attach(func(errorfs.Op) error { return nil }), segmentPath(v.box, p, "0"), flipAt(1500<<10))
		for failing := 1; ; failing++ {
			count := 0
			v.inject(func(op errorfs.Op) error {
				if (op.Kind == errorfs.OpFileReadAt || op.Kind == errorfs.OpFileWriteAt) && strings.Contains(op.Path, "topics") {
					if count++; count == failing {
						return syscall.EIO
					}
				}
				return nil
			})
			if v.start(); count < failing {
				break
			}
			_, err := v.store.Bounds(t.Context(), p)
			require.ErrorIs(t, err, syscall.EIO, "operation %d", failing)
			v.crash()
		}
		v.mend()
		requireLog(v.box, p, 2, 1)
	})
}

func TestRecoveryCanBeCanceled(t *testing.T) {
	t.Parallel()
	b := tenTopics(t, true)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	b.opts.FS = b.fs
	require.ErrorIs(t, embedded.New(b.cfg, durabilityCatalog(), b.opts).Start(ctx), context.Canceled)
}

func TestStoreIsCreatedBelowAnUnreadableDirectory(t *testing.T) {
	onVolume(t, "sync", true, func(t *testing.T, v *volumeBox) {
		v.close()
		v.cfg.Dir = "/unreadable/data"
		var refused atomic.Bool
		v.inject(func(op errorfs.Op) error {
			if op.Kind != errorfs.OpOpenDir || op.Path != "/unreadable" {
				return nil
			}
			refused.Store(true)
			return syscall.EACCES
		})
		v.start()
		require.True(t, refused.Load())
		require.NoError(t, v.health())
	})
}
