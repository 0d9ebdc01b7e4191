package embedded_test

import (
	"bytes"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
)

// No checkpoint shows that the records were synced, so the hole looks like lost pages.
func TestSharedLogRepairKeepsRecordsBehindDamage(t *testing.T) {
	t.Parallel()
	for _, lost := range []int{0, 2} {
		onVolume(t, fmt.Sprint("offset ", lost), true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			for i := range 5 {
				put(v.box, p, smallBatch(fmt.Sprint("record ", i)))
			}
			v.powerOff()
			for path, data := range v.sharedLog() {
				edit(t, v.fs, path, flipAt(bytes.Index(data, fmt.Append(nil, "record ", lost))))
			}
			require.EqualValues(t, 4, repair(v.box).Records)
			requireLog(v.box, p, 4)
			require.EqualValues(t, 5, v.end(p), "an offset would be given twice")
			v.close()
		})
	}
}

// A store whose replay could not drop the entries goes on trimming them in the background.
func TestSharedLogLeavesNoHoleAfterFailedReplay(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("acknowledged"))
		var appends sync.WaitGroup
		release := v.holdSync(p.Topic.String())
		for _, a := range []backend.Append{{Partition: p, Batch: largeBatch(0).Batch(t)}, {Partition: p, Batch: smallBatch("behind it").Batch(t)}} {
			appends.Go(func() { v.store.Append(t.Context(), []backend.Append{a}) })
			v.wait(time.Millisecond)
		}
		v.process.Kill()
		release(syscall.EIO)
		appends.Wait()
		v.powerOff()
		require.Contains(t, v.logged(), "behind it")

		v.fail(always, errorfs.OpRemove, sharedLogDir, syscall.ENOSPC)
		v.start()
		v.store.StopSupervisor()
		v.store.Trim()
		v.mend()
		v.powerOff()
		report, err := embedded.Verify(t.Context(), v.cfg, v.opts)
		require.NoError(t, err)
		require.Empty(t, report.Problems)
		require.EqualValues(t, 1, report.Records)
	})
}

func TestSharedLogCreatesItsDirectoryAgain(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("first"))
		v.store.Trim()
		require.NoError(t, v.fs.Remove(sharedLogDir))
		put(v.box, p, smallBatch("syncs its segment"))
		v.wait(16 * time.Second)
		put(v.box, p, smallBatch("third"))
		require.Contains(t, v.logged(), "third")
		require.Empty(t, v.store.Outages())
		v.powerFailure()
		requireLog(v.box, p, 3)
	})
}

func TestSharedLogReplayIsLogged(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		put(v.box, newTopic(v.box, "t"), smallBatch("x"))
		for range 2 { // the second start has nothing to replay
			v.powerFailure()
			require.Equal(t, 1, v.logs.FilterMessage("replaying the shared write-ahead log").Len())
		}
	})
}
