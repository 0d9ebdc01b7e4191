package embedded_test

import (
	"strings"
	"sync/atomic"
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

// flushDisk is a store whose disk fails one kind of operation in topics/ while it is on.
type flushDisk struct {
	*box
	errorfs.Toggle
	mem      *vfs.MemFS
	failures atomic.Int32
}

func newFlushDisk(t *testing.T, kind errorfs.OpKind, err error) *flushDisk {
	d := &flushDisk{mem: vfs.NewCrashableMem()}
	d.Injector = errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != kind || !strings.HasPrefix(op.Path, "/data/topics/") {
			return nil
		}
		d.failures.Add(1)
		return err
	})
	cfg := withoutSync()
	cfg.Dir, cfg.OpenFiles = "/data", embedded.MinOpenFiles
	d.box = newBox(t, errorfs.Wrap(d.mem, &d.Toggle), cfg)
	return d
}

func (d *flushDisk) onDisk(p backend.Partition) int {
	return recordsOnDisk(&box{TB: d.TB, fs: d.mem, cfg: d.cfg, opts: d.opts}, p)
}

func TestFlushIsRetriableAfterOpenFails(t *testing.T) {
	t.Parallel()
	d := newFlushDisk(t, errorfs.OpOpenDir, syscall.EMFILE)
	p := newTopic(d.box, "t", "flush.messages", "1")
	batch := recordtest.Values("v").From(1, 0, 0)
	d.On()
	for range 2 { // a retry is not acknowledged before it is synced
		require.ErrorIs(t, appendOne(d.store, p, batch).Err, backend.ErrOutcomeUnknown)
	}
	d.Off()
	require.Equal(t, backend.Appended{Duplicate: true, AppendTime: -1}, appendOne(d.store, p, batch))
	require.Equal(t, 1, d.onDisk(p))
}

func TestFlushMsRetriesAfterOpenFails(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{"segment": errorfs.OpStat, "directory": errorfs.OpOpenDir} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := newFlushDisk(t, kind, syscall.EIO)
				d.store.StopSupervisor()
				p := newTopic(d.box, "t", "flush.ms", "10")
				put(d.box, p, recordtest.Values("a"))
				for i := range 3 * embedded.MinOpenFiles { // closes the segment's file
					put(d.box, newTopic(d.box, strings.Repeat("x", i+1)), recordtest.Values("x"))
				}
				d.On()
				time.Sleep(2500 * time.Millisecond)
				require.EqualValues(t, 3, d.failures.Load(), "one attempt a second")
				d.Off()
				require.Equal(t, 0, d.onDisk(p))
				time.Sleep(time.Second)
				require.Equal(t, 1, d.onDisk(p))
				put(d.box, p, recordtest.Values("b"))
			})
		})
	}
}

func TestFailedFsyncOfFlushTakesPartitionOffline(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{"segment": errorfs.OpFileSyncData, "directory": errorfs.OpFileSync} {
		d := newFlushDisk(t, kind, syscall.EIO)
		p := newTopic(d.box, "t", "flush.messages", "1")
		d.On()
		require.ErrorIs(t, appendOne(d.store, p, recordtest.Values("v")).Err, backend.ErrOutcomeUnknown, name)
		d.Off()
		_, err := d.store.Bounds(t.Context(), p)
		require.ErrorIs(t, err, backend.ErrStorage, name)
		d.closeAfterFailedSync()
	}
}

func TestAppendSignalsOnlyBeforeItWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		sync    bool
		configs []string
		want    []bool
	}{
		{false, nil, []bool{false, false, false}},
		{false, []string{"flush.messages", "2"}, []bool{false, true, false}},
		{true, nil, []bool{true, true, true}},
	} {
		cfg := withoutSync()
		cfg.Sync = test.sync
		b := newBox(t, nil, cfg)
		p, signaled := newTopic(b, "t", test.configs...), make([]bool, len(test.want))
		for i := range signaled {
			ctx := backend.WithQueued(t.Context(), func() { signaled[i] = true })
			require.NoError(t, b.store.Append(ctx, []backend.Append{{Partition: p, Batch: recordtest.Values("v").Batch(t)}})[0].Err)
		}
		require.Equal(t, test.want, signaled, test)
	}
}
