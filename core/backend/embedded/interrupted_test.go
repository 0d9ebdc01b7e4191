package embedded_test

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/simdisk"
)

// Each case has a small batch behind a large one, whose place in the file has only zeros after a power failure.
func TestZerosAreDamageOnlyIfTheirBatchWasSynced(t *testing.T) {
	t.Parallel()
	large, small := largeBatch(0), smallBatch("behind it")
	// overlap returns while the large batch waits for its sync.
	overlap := func(v *volumeBox, p backend.Partition) (end func(error)) {
		var appends sync.WaitGroup
		release := v.holdSync(p.Topic.String())
		for _, batch := range []recordtest.Batch{large, small} {
			appends.Go(func() { appendOne(v.store, p, batch) })
			v.wait(time.Millisecond)
		}
		return func(result error) {
			release(result)
			appends.Wait()
		}
	}
	for name, c := range map[string]struct {
		write   func(*volumeBox, backend.Partition)
		damaged bool
	}{
		"never acknowledged": {func(v *volumeBox, p backend.Partition) {
			end := overlap(v, p)
			v.process.Kill()
			end(syscall.EIO)
		}, false},
		"acknowledged before the small one": {func(v *volumeBox, p backend.Partition) {
			put(v.box, p, large)
			put(v.box, p, small)
		}, true},
		"acknowledged with the small one": {func(v *volumeBox, p backend.Partition) {
			overlap(v, p)(nil)
			v.wait(time.Millisecond)
		}, true},
		"acknowledged before a later one": {func(v *volumeBox, p backend.Partition) {
			overlap(v, p)(nil)
			put(v.box, p, smallBatch("later"))
		}, true},
		"acknowledged before a checkpoint": {func(v *volumeBox, p backend.Partition) {
			overlap(v, p)(nil)
			require.NoError(v, v.store.Tick())
			require.NoError(v, commitAt(v.box, p, 1))
		}, true},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p, first := newTopic(v.box, "t"), smallBatch("acknowledged")
			put(v.box, p, first)
			c.write(v, p)
			v.powerOff()
			require.Contains(t, v.logged(), "behind it")
			edit(t, v.fs, segmentPath(v.box, p, "0"), func([]byte) []byte { return make([]byte, len(first.Bytes())+len(large.Bytes())) })

			report, err := embedded.Verify(t.Context(), v.cfg, v.opts)
			require.NoError(t, err)
			require.Equal(t, c.damaged, len(report.Problems) > 0, report.Problems)
			v.logs.TakeAll()
			v.start()
			records, _ := consume(v.box, p)
			require.Contains(t, string(records[0].Value), "acknowledged")
			require.Equal(t, c.damaged, v.logs.FilterLevelExact(zap.ErrorLevel).Len() > 0)
			if !c.damaged {
				require.EqualValues(t, 1, v.end(p))
				_, err := v.fs.Stat("/data/quarantine")
				require.Error(t, err)
			}
		})
	}
}

// The mark for the first large batch's sync must not make the second one look unsynced.
func TestZerosInALaterSyncedBatchAreDamage(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		large, small := largeBatch(0), smallBatch("behind it")
		var appends sync.WaitGroup
		release := v.holdSync(p.Topic.String())
		v.begin(&appends, p, large)
		v.begin(&appends, p, small)
		release(nil)
		appends.Wait()
		put(v.box, p, largeBatch(1))
		put(v.box, p, small)
		v.powerOff()
		edit(t, v.fs, segmentPath(v.box, p, "0"), func(data []byte) []byte {
			return append(data[:len(large.Bytes())+len(small.Bytes())], make([]byte, len(large.Bytes()))...)
		})
		report, err := embedded.Verify(t.Context(), v.cfg, v.opts)
		require.NoError(t, err)
		require.NotEmpty(t, report.Problems)
	})
}

func TestZerosInAnIntactBatchCostNoRecord(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		var appends sync.WaitGroup
		release := v.holdSync(p.Topic.String())
		large := recordtest.Values(string(make([]byte, 70_000)))
		v.begin(&appends, p, large)
		v.begin(&appends, p, smallBatch("behind it"))
		release(nil)
		appends.Wait()
		v.powerOff()
		edit(t, v.fs, segmentPath(v.box, p, "0"), func(data []byte) []byte { return data[:len(large.Bytes())] })
		v.start()
		requireLog(v.box, p, 2)
	})
}

func keyed(key, value string) recordtest.Batch {
	return recordtest.New(recordtest.Record{Key: []byte(key), Value: []byte(value)})
}

func TestCompactionErasesAValueInATornWrite(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 600_000) // so that no segments are merged
	for name, before := range map[string][]string{"first in its segment": nil, "after a batch that stays": {"other"}} {
		t.Run(name, func(t *testing.T) {
			b := newBox(t, nil, withoutSync())
			p := newTopic(b, "t", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "segment.bytes", "1048576")
			for _, key := range before {
				put(b, p, keyed(key, large))
			}
			put(b, p, keyed("customer", "private value, cut short"))
			crashWith(b, segmentPath(b, p, "0"), func(data []byte) []byte { return data[:len(data)-5] })
			put(b, p, keyed("customer", "private value, sent again"))
			for _, key := range []string{"customer", "last"} {
				put(b, p, keyed(key, large))
			}
			b.store.Compact()
			for path, data := range contents(t, b.fs, "/data/topics") {
				require.False(t, bytes.Contains(data, []byte("private value")), path)
			}
			requireLog(b, p, len(before)+2)
		})
	}
}

// Whenever a recovery ends, the next one finds no loss, and leaves the torn files only in the quarantine.
func TestTornFilesReachTheQuarantineAfterAnyCrash(t *testing.T) {
	t.Parallel()
	for writes, completed := int64(0), false; !completed; writes++ {
		onVolume(t, "crash", true, func(t *testing.T, v *volumeBox) {
			completed = true // unless the test gets far enough to tell
			p := newTopic(v.box, "t")
			var appends sync.WaitGroup
			release := v.holdSync(p.Topic.String())
			appends.Go(func() { appendOne(v.store, p, largeBatch(0)) })
			v.wait(time.Millisecond)
			require.NoError(t, v.store.Tick()) // its checkpoint names the segment, and none of its bytes
			require.NoError(t, commitAt(v.box, p, 0))
			v.process.Kill()
			release(syscall.EIO)
			appends.Wait()
			v.powerOff()
			edit(t, v.fs, segmentPath(v.box, p, "0"), func([]byte) []byte { return largeBatch(0).Bytes()[:1000] })
			left, err := v.fs.Create(segmentPath(v.box, p, "0")+".torn.7", "") // by an earlier release
			require.NoError(t, err)
			require.NoError(t, left.Close())

			var (
				count  atomic.Int64
				doomed *simdisk.FS
			)
			doomed = v.disk.Attach(func(op errorfs.Op) error {
				if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && count.Add(1) > writes {
					doomed.Kill()
				}
				return nil
			})
			v.process, v.fs = doomed, doomed
			v.store, _ = v.try()
			completed = !v.process.Killed()
			v.crash()
			v.start()
			require.Zero(t, v.logs.FilterMessageSnippet("missing").Len())
			require.Empty(t, v.store.Outages())
			require.Empty(t, contents(t, v.fs, "/data/topics"))
			require.Len(t, contents(t, v.fs, "/data/quarantine"), 2)
		})
	}
}
