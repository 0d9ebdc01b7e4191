package cleaner

import (
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics/topicstest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestNewFileIsMarkedUntilItIsInstalled(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 | a=2")
		out, err := f.rewriteFirst(p, func() {
			require.Equal(t, 1, f.Keys(schema.KeyDropped))
		})
		require.NoError(t, err)
		require.Zero(t, f.Keys(schema.KeyDropped))
		require.Equal(t, "_ | a=2", f.text(p))
		require.False(t, f.Disk.Has(strings.Replace(out.Name, ".1.log", ".log", 1)))
	})
}

func TestEachStepOfAReplacementWaitsForTheSyncOfTheLast(t *testing.T) {
	for synced, step := range []string{"marker", "swap"} {
		run(t, func(t *testing.T, f *fixture) {
			p := f.compacted("t", "a=1 | a=2")
			f.FailSyncs(volume.MetaDir, int64(synced))
			out, err := f.rewriteFirst(p, func() {})
			require.ErrorIs(t, err, syscall.EIO, step)
			require.Equal(t, "a=1 | a=2", f.text(p), step)
			require.Equal(t, step == "swap", f.Disk.Has(out.Name), "a swap that has failed may be on disk")
		})
	}
}

func TestNewFileAndItsNameAreSyncedBeforeTheSwap(t *testing.T) {
	for _, name := range []string{segment.FileName(0, 0, 1), ""} {
		run(t, func(t *testing.T, f *fixture) {
			p := f.compacted("t", "a=1 | a=2")
			f.Disk.Inject(func(op errorfs.Op) error {
				if topicstest.IsSync(op, "") && op.Path == f.Disk.PathJoin(p.Topic.Dir, name) {
					return syscall.EIO
				}
				return nil
			})
			_, err := f.rewriteFirst(p, func() {})
			require.ErrorIs(t, err, syscall.EIO)
			require.Equal(t, "a=1 | a=2", f.text(p))
		})
	}
}

func TestReplacedFileStaysMarkedUntilItIsDeleted(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 | a=2")
		f.Disk.Fail(errorfs.OpRemove, p.Topic.Dir, syscall.EIO)
		_, err := f.rewriteFirst(p, func() {})
		require.NoError(t, err)
		require.Len(t, f.Warnings(), 1)
		require.Equal(t, 1, f.Keys(schema.KeyDropped))
	})
}

func TestReplacementGivesWayToOtherChanges(t *testing.T) {
	for name, change := range map[string]func(*fixture, *partition.Log){
		"topic is deleted":     func(f *fixture, p *partition.Log) { require.NoError(f.T, f.Admin.Delete(p.Topic.ID)) },
		"partition is offline": func(_ *fixture, p *partition.Log) { p.Fail(syscall.EIO) },
		"segment is deleted": func(f *fixture, p *partition.Log) {
			_, err := f.retention.DeleteRecords(p.ID().Partition, 1, "")
			require.NoError(f.T, err)
		},
	} {
		run(t, func(t *testing.T, f *fixture) {
			p := f.compacted("t", "a=1 | a=2 | a=3")
			out, err := f.rewriteFirst(p, func() { change(f, p) })
			require.Error(t, err, name)
			require.False(t, f.Disk.Has(out.Name), name)
			require.Zero(t, f.Keys(schema.KeyCompacted)+f.Keys(schema.KeyDropped), name)
		})
	}
}

func TestNoKeyIsWrittenForADeletedTopic(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 |")
		require.NoError(t, f.Admin.Delete(p.Topic.ID))
		require.ErrorIs(t, f.compactor.Replacer.saveCompactedBelow(p, 1), segment.ErrDeleted)
		require.Zero(t, f.Keys(schema.KeyCompactedBelow))
	})
}

func TestMetadataDescribesOnlyTheNewSegment(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		large := strings.Repeat("x", 64<<10) // the batch after it gets an index entry
		p := f.compacted("t", "a="+large+" b=1 | c=1 c=2 |")
		require.NoError(t, f.pass(t.Context(), p))
		require.Equal(t, 1, f.Keys(schema.KeyCompacted))
		f.write(p, "a=2 d="+large+" e=1 |")
		configure(p, func(c *topicconfig.Config) { c.SegmentBytes = 1 << 30 })
		require.NoError(t, f.pass(t.Context(), p))
		require.Zero(t, f.Keys(schema.KeySegment))
		require.Equal(t, 1, f.Keys(schema.KeyCompacted))
		require.Equal(t, 1, f.Keys(schema.KeyIndex))
		entry, err := p.Reader().IndexEntryAt(segmentsOf(p)[0], 6)
		require.NoError(t, err)
		require.EqualValues(t, 6, entry.Offset)
	})
}
