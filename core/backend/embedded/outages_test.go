package embedded_test

import (
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
)

func TestOutageOfTheStoreNamesItsCauseAndRemedy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cause           func(*volumeBox, backend.Partition)
		kind            problem.Kind
		message, remedy string
	}{
		"no space for records": {
			func(v *volumeBox, _ backend.Partition) { v.store.MarkFull() },
			problem.DiskFull, "takes no records, because the disk is full", "lowering retention.ms",
		},
		"no inodes": {
			func(v *volumeBox, _ backend.Partition) { v.store.MarkFull() },
			problem.DiskFull, "the disk is full", "free inodes",
		},
		"no space for metadata": {
			func(v *volumeBox, p backend.Partition) {
				v.fail(always, errorfs.OpFileWrite, "meta", syscall.ENOSPC)
				require.ErrorIs(v, commitAt(v.box, p, 1), syscall.ENOSPC)
			},
			problem.DiskFull, "from joining their groups, because the disk is full", "never topics/wal",
		},
		"a removed directory": {
			func(v *volumeBox, _ backend.Partition) {
				require.NoError(v, v.fs.Remove("/data/LOCK"))
				_ = v.store.Tick()
			},
			problem.StorageFailed, "was removed", "has the right store",
		},
		"a damaged table": {
			func(v *volumeBox, _ backend.Partition) { v.store.FindMetadataDamaged() },
			problem.StorageFailed, "a table is damaged", "storage repair",
		},
		"a failed sync, whose partition returns with the store": {
			func(v *volumeBox, p backend.Partition) {
				v.fail(1, errorfs.OpFileSyncData, "topics", syscall.EIO)
				require.ErrorIs(v, appendOne(v.store, p, largeBatch(0)).Err, backend.ErrOutcomeUnknown)
			},
			problem.StorageFailed, syscall.EIO.Error(), "check the device",
		},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			require.Empty(t, v.store.Outages())
			c.cause(v, p)
			outages := v.store.Outages()
			require.Len(t, outages, 1)
			require.Equal(t, problem.AllPartitions, outages[0].Partition)
			require.Equal(t, c.kind, outages[0].Kind)
			require.Contains(t, outages[0].Message, c.message)
			require.Contains(t, outages[0].Remedy, c.remedy)
		})
	}
}

func TestOutageOfAPartitionSparesTheOthers(t *testing.T) {
	t.Parallel()
	onVolume(t, "it cannot be read", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "unreadable")
		put(v.box, p, recordtest.Values("x"))
		put(v.box, newTopic(v.box, "intact"), recordtest.Values("x"))
		v.crash()
		v.fail(always, errorfs.OpOpen, p.Topic.String(), syscall.EACCES)
		v.start()
		outages := v.store.Outages()
		require.Len(t, outages, 1)
		require.Equal(t, p, outages[0].Partition)
		require.Contains(t, outages[0].Message, "is not served: KAFKA_STORAGE_ERROR")
	})
}

func TestTopicsStayKnownWhileTheStoreReopens(t *testing.T) {
	t.Parallel()
	onVolume(t, "recovery hangs", false, func(t *testing.T, v *volumeBox) {
		newTopic(v.box, "t")
		known := v.store.KnownTopics()
		require.Len(t, known, 1)
		released := make(chan struct{})
		v.inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpList {
				<-released
			}
			return nil
		})
		go func() { assert.NoError(t, v.store.Reopen()) }()
		synctest.Wait()
		assert.Equal(t, known, v.store.KnownTopics())
		assert.Empty(t, v.store.Outages())
		close(released)
		synctest.Wait()
	})
}

func TestOutageOfAStoreInMemoryNamesTheMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, lifecycle, _ := moduleParams(t)
		store := embedded.ProvideInMemory(p).(*embedded.Store)
		lifecycle.RequireStart()
		store.FailMetadataWith(syscall.ENOSPC)
		outages := store.Outages()
		require.ErrorIs(t, store.Close(), syscall.ENOSPC)
		require.Len(t, outages, 1)
		require.Contains(t, outages[0].Remedy, "give the gateway more memory")
	})
}
