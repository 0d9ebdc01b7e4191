package embedded_test

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Retention deletes the files of dropped segments that could not be deleted before.
func TestDroppedSegmentsAreDeletedAfterRemoveFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newFlushDisk(t, errorfs.OpRemove, syscall.EIO)
		p := newTopic(d.box, "t", "segment.bytes", "1048576", "retention.ms", "-1")
		files := func() []string {
			dirs, err := d.mem.List("/data/topics")
			require.NoError(t, err)
			names, err := d.mem.List("/data/topics/" + dirs[0])
			require.NoError(t, err)
			return names
		}
		for range 3 {
			put(d.box, p, recordtest.Values(strings.Repeat("v", 600<<10)))
		}
		d.On()
		for before := range int64(2) {
			_, err := d.store.DeleteRecords(t.Context(), p, before+1)
			require.NoError(t, err)
		}
		time.Sleep(d.cfg.RetentionInterval)
		synctest.Wait()
		require.Len(t, files(), 3)

		d.Off()
		time.Sleep(d.cfg.RetentionInterval)
		synctest.Wait()
		require.Len(t, files(), 1)
	})
}

// On a full disk, a deletion starts retention at once. One that keeps failing must not.
func TestFailedRemoveDoesNotLoopOnAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const giveUp = 100 // ends the loop, if there is one
		var attempts atomic.Int32
		disk := newSmallDisk(100 << 20)
		b := boxOn(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRemove && strings.HasPrefix(op.Path, "/data/topics/") && attempts.Add(1) < giveUp {
				return syscall.EIO
			}
			return nil
		})))
		p := newTopic(b, "t", "retention.ms", "-1")
		put(b, p, recordtest.Values("v"))
		disk.setFree(10 << 20)
		time.Sleep(time.Minute)
		synctest.Wait()
		require.ErrorIs(t, appendOne(b.store, p, recordtest.Values("v")).Err, backend.ErrStorage)

		_, err := b.store.DeleteRecords(t.Context(), p, 1)
		require.NoError(t, err)
		synctest.Wait()
		require.EqualValues(t, 1, attempts.Load())
	})
}
