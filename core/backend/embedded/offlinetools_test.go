package embedded_test

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/simdisk"
)

type offlineTool func(context.Context, embedded.Config, embedded.Options) (embedded.Report, error)

func createTool(ctx context.Context, cfg embedded.Config, opts embedded.Options) (embedded.Report, error) {
	return embedded.Report{}, embedded.Create(ctx, cfg, opts)
}

func (v *volumeBox) runTool(tool offlineTool) (embedded.Report, error) {
	v.opts.FS = v.fs
	return tool(v.Context(), v.cfg, v.opts)
}

// stopWithDamage leaves a stopped store with a stray directory, and three records of which the second is damaged.
func (v *volumeBox) stopWithDamage() backend.Partition {
	p := newTopic(v.box, "t")
	putNumbered(v.box, p, 0, 3)
	v.close()
	edit(v, v.fs, segmentPath(v.box, p, "0"), flipAt(1500))
	require.NoError(v, v.fs.MkdirAll("/data/topics/stray", 0o700))
	return p
}

func TestOfflineToolsCheckTheirArguments(t *testing.T) {
	t.Parallel()
	for name, tool := range map[string]offlineTool{"Verify": embedded.Verify, "Repair": embedded.Repair, "Create": createTool} {
		files, cfg := vfs.NewMem(), withoutSync()
		cfg.OpenFiles = 1
		_, err := tool(t.Context(), cfg, embedded.Options{FS: files})
		require.ErrorContains(t, err, "storage.open_files", name)
		if name != "Create" {
			_, err = tool(t.Context(), withoutSync(), embedded.Options{FS: files})
			require.EqualError(t, err, "storage.dir ./data contains no store", name)
		}
		require.Empty(t, contents(t, files, "/"), name)
	}
}

func TestRepairLeavesAnOpenStoreAlone(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	_, err := embedded.Repair(t.Context(), b.cfg, b.opts)
	require.ErrorContains(t, err, "in use by another gateway")
}

func TestOfflineToolsReportProblemsByPathAndLogNothing(t *testing.T) {
	t.Parallel()
	onVolume(t, "damage and a stray directory", false, func(t *testing.T, v *volumeBox) {
		p := v.stopWithDamage()
		v.logs.TakeAll()
		for _, tool := range []offlineTool{embedded.Verify, embedded.Repair} {
			report, err := v.runTool(tool)
			require.NoError(t, err)
			require.Len(t, report.Problems, 2)
			require.Equal(t, segmentPath(v.box, p, "0"), report.Problems[0].Path)
			require.Equal(t, "/data/topics/stray", report.Problems[1].Path)
			require.Equal(t, 1, report.Segments)
			require.EqualValues(t, 2, report.Records)
		}
		require.Empty(t, v.logs.All())

		v.wait(time.Second) // each second has its own quarantine
		report, err := v.runTool(embedded.Repair)
		require.NoError(t, err)
		require.Equal(t, embedded.Report{Topics: 1, Segments: 2, Records: 2}, report)
	})
}

func TestRepairReportsAFailedStepAndLosesNothing(t *testing.T) {
	t.Parallel()
	for step, c := range map[string]struct {
		kind errorfs.OpKind
		path string
	}{
		"list the metadata":        {errorfs.OpList, "/data/meta"},
		"move the stray directory": {errorfs.OpRename, "stray"},
		"find the segment":         {errorfs.OpStat, "/0-00000000000000000000.log"},
		"read the segment":         {errorfs.OpFileReadAt, "/0-00000000000000000000.log"},
		"begin the next segment":   {errorfs.OpCreate, "/0-00000000000000000003.log"},
		"keep the original":        {errorfs.OpMkdirAll, "/topics/TOPIC"},
		"write the copy":           {errorfs.OpFileWrite, "/0-00000000000000000000.1.log"},
	} {
		onVolume(t, step, false, func(t *testing.T, v *volumeBox) {
			p := v.stopWithDamage()
			damaged := contents(t, v.fs, "/data")[segmentPath(v.box, p, "0")]
			v.fail(1, c.kind, strings.Replace(c.path, "TOPIC", p.Topic.String(), 1), syscall.EIO)
			_, err := v.runTool(embedded.Repair)
			require.ErrorContains(t, err, syscall.EIO.Error())
			require.Contains(t, slices.Collect(maps.Values(contents(t, v.fs, "/data"))), damaged)

			_, err = v.runTool(embedded.Repair)
			require.NoError(t, err)
			v.open()
			requireLog(v.box, p, 2)
		})
	}
	onVolume(t, "store the recovery", false, func(t *testing.T, v *volumeBox) {
		v.stopWithDamage()
		v.fail(1, errorfs.OpFileSyncData, "/data/meta", syscall.EIO)
		_, err := v.runTool(embedded.Repair)
		require.ErrorIs(t, err, syscall.EIO)
		require.False(t, v.has("/data/quarantine"))
	})
	onVolume(t, "shut down", false, func(t *testing.T, v *volumeBox) {
		original := segmentPath(v.box, v.stopWithDamage(), "0")
		v.inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRemove && op.Path == original {
				v.fail(always, errorfs.OpFileSyncData, "/data/meta", syscall.EIO)
			}
			return nil
		})
		_, err := v.runTool(embedded.Repair)
		require.ErrorIs(t, err, syscall.EIO)
	})
}

// A report would describe only what could be read.
func TestVerifyIgnoresNoFailedListing(t *testing.T) {
	t.Parallel()
	onVolume(t, "each in turn", false, func(t *testing.T, v *volumeBox) {
		v.stopWithDamage()
		want, err := v.runTool(embedded.Verify)
		require.NoError(t, err)
		for failing := int32(1); ; failing++ {
			var count atomic.Int32
			v.inject(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpList && count.Add(1) == failing {
					return syscall.EIO
				}
				return nil
			})
			got, err := v.runTool(embedded.Verify)
			if err != nil {
				require.ErrorContains(t, err, syscall.EIO.Error())
				continue
			}
			require.Equal(t, want, got, "listing %d", failing) // Pebble can do without some
			if count.Load() < failing {
				return
			}
		}
	})
}

func TestCreateReportsAFailedSyncAndCanBeRunAgain(t *testing.T) {
	t.Parallel()
	onVolume(t, "each in turn", false, func(t *testing.T, v *volumeBox) {
		v.cfg.MustExist = true
		for failing := int32(1); ; failing++ {
			v.disk = simdisk.New(1)
			v.halt()
			var count atomic.Int32
			v.inject(func(op errorfs.Op) error {
				if isSync(op) && (op.Path == "/" || strings.HasSuffix(op.Path, ".log")) && count.Add(1) == failing {
					return syscall.EIO
				}
				return nil
			})
			_, err := v.runTool(createTool)
			v.mend()
			if count.Load() < failing {
				require.NoError(t, err)
				return
			}
			if err == nil { // the sync only replaces Pebble's log, after the shutdown has been recorded
				require.Contains(t, string(bytes.Join(slices.Collect(maps.Values(contents(t, v.fs, "/data/meta"))), nil)), `"clean":true`)
				v.powerOff()
			} else {
				require.ErrorContains(t, err, syscall.EIO.Error())
				_, _ = v.runTool(createTool) // it may find the store complete
			}
			require.NoError(t, v.tryAndClose(), "sync %d", failing)
		}
	})
}

// The segment is larger than a read, so that some fail after the damage has been found.
func TestOfflineToolsIgnoreNoFailedReadOfASegment(t *testing.T) {
	t.Parallel()
	for name, tool := range map[string]offlineTool{"Verify": embedded.Verify, "Repair": embedded.Repair} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			putNumbered(v.box, p, 0, 2)
			put(v.box, p, recordtest.Values(strings.Repeat("x", segment.ReadBufferSize)))
			v.close()
			original := segmentPath(v.box, p, "0")
			edit(t, v.fs, original, flipAt(500))
			stopped := v.disk.Copy()
			for failing := int32(1); ; failing++ {
				v.disk = stopped.Copy()
				v.halt()
				var count atomic.Int32
				v.inject(func(op errorfs.Op) error {
					if op.Kind == errorfs.OpFileReadAt && op.Path == original && count.Add(1) == failing {
						return syscall.EIO
					}
					return nil
				})
				report, err := v.runTool(tool)
				if err != nil {
					require.ErrorIs(t, err, syscall.EIO)
					continue
				}
				require.Less(t, count.Load(), failing, "a failed read was ignored")
				require.EqualValues(t, 2, report.Records)
				return
			}
		})
	}
}

func TestInterruptedRepairDoesNotTakeRecordsForSynced(t *testing.T) {
	t.Parallel()
	onVolume(t, "after a crash", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		putNumbered(v.box, p, 0, 3)
		v.halt()
		edit(t, v.fs, segmentPath(v.box, p, "0"), flipAt(1500))
		v.fail(1, errorfs.OpMkdirAll, "quarantine", syscall.EIO)
		_, err := v.runTool(embedded.Repair)
		require.ErrorIs(t, err, syscall.EIO)
		v.open()
		require.Zero(t, v.store.Durable(p))
	})
}

func TestRepairGivesLostOffsetsTheEpochOfTheBatchBefore(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	b.reopen()
	epoch := b.store.LeaderEpoch(p.Topic)
	putNumbered(b, p, 0, 2)
	b.close()
	edit(t, b.fs, segmentPath(b, p, "0"), flipAt(1500))
	repair(b)
	require.Equal(t, epoch, batches(t, b.store, p)[1].LeaderEpoch)
}

// A crash can come between the move of the log start offset and the deletion of the segment.
func TestRepairOfASegmentBelowTheLogStart(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync())
	put(b, p, pairs(at.ms(), "a=deleted"))
	roll(at)
	put(b, p, pairs(at.ms(), "b=deleted"))
	put(b, p, pairs(at.ms(), "c=kept"))
	require.NoError(t, b.store.SetMetadata(string(schema.Partition{Partition: p}.Key(schema.KeyStart)), string(schema.EncodeStart(2))))
	b.close()
	edit(t, b.fs, segmentPath(b, p, "0"), flipAt(-1))
	repair(b)
	requireLog(b, p, 1)
}

func TestOfflineToolsLeaveAStoreAloneThatTheyCannotList(t *testing.T) {
	t.Parallel()
	for name, tool := range map[string]offlineTool{"Verify": embedded.Verify, "Create": createTool} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			v.close()
			v.fail(1, errorfs.OpList, "/data/meta", syscall.EIO)
			_, err := v.runTool(tool)
			require.ErrorContains(t, err, syscall.EIO.Error())
		})
	}
}
