package embedded_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// A full segment whose sync could not open a file is synced later, and does not keep the
// following segments from counting as synced.
func TestFullSegmentIsSyncedAfterOpenFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newFlushDisk(t, errorfs.OpOpenDir, syscall.EMFILE)
		p := newTopic(d.box, "t", "segment.bytes", "1048576")
		fill := func() {
			put(d.box, p, recordtest.Values(strings.Repeat("v", 600<<10)))
			synctest.Wait()
		}
		fill()
		d.On()
		fill()
		fill()
		require.Positive(t, d.failures.Load())
		d.Off()
		require.Zero(t, d.onDisk(p))

		time.Sleep(time.Minute)
		require.Equal(t, 2, d.onDisk(p))
		fill()
		require.EqualValues(t, 3, d.store.Durable(p))
	})
}

// With storage.sync, a file that cannot be opened for its sync does not take the partition offline.
func TestSyncIsRetriableAfterOpenFails(t *testing.T) {
	t.Parallel()
	for name, powerFails := range map[string]bool{"at once": false, "after a shutdown and a power failure": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk := errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpStat && strings.HasPrefix(op.Path, "/data/topics/") {
					return syscall.EMFILE
				}
				return nil
			})}
			mem, cfg := vfs.NewCrashableMem(), withoutSync()
			cfg.Dir = "/data"
			cfg.OpenFiles = embedded.MinOpenFiles
			cfg.Sync = true
			b := newBox(t, errorfs.Wrap(mem, &disk), cfg)
			b.store.LimitSharedLog(0, 0)
			require.NoError(t, b.store.Reopen())
			// Opening the files of later batches evicts those of earlier ones
			// before they are synced.
			batch := recordtest.Values("v").From(1, 0, 0)
			var appends []backend.Append
			for i := range 3 * embedded.MinOpenFiles {
				appends = append(appends, backend.Append{Partition: newTopic(b, fmt.Sprint("t", i)), Batch: batch.Batch(t)})
			}
			disk.On()
			results := b.store.Append(t.Context(), appends)
			disk.Off()
			p := appends[0].Partition
			require.ErrorIs(t, results[0].Err, backend.ErrOutcomeUnknown)
			bounds, err := b.store.Bounds(t.Context(), p)
			require.NoError(t, err)
			require.Zero(t, bounds.End, "consumers see only what is on disk")

			if powerFails {
				require.NoError(t, b.store.Close())
			} else {
				require.Equal(t, backend.Appended{Duplicate: true, AppendTime: -1}, appendOne(b.store, p, batch))
			}
			require.Equal(t, 1, recordsOnDisk(&box{TB: t, fs: mem, cfg: b.cfg, opts: b.opts}, p))
		})
	}
}
