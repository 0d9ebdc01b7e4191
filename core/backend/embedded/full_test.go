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
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

func boxOn(t testing.TB, files vfs.FS) *box {
	cfg := withoutSync()
	cfg.Dir = "/data"
	return newBox(t, files, cfg)
}

func commitAt(b *box, p backend.Partition, offset int64) error {
	return b.store.CommitOffsets(b.Context(), "g", []backend.Commit{{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset}}})
}

func committed(b *box, p backend.Partition) int64 {
	got, err := b.store.FetchOffsets(b.Context(), "g", nil)
	require.NoError(b, err)
	return got[p].Offset
}

// The shared log has a second copy of each small batch until its next trim.
func TestSharedLogLeavesASmallDiskToTheRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const aboveReserve = 32 << 20
		cfg := withoutSync()
		cfg.Dir, cfg.Sync = "/data", true
		b := newBox(t, memdisk.New(volume.MetadataReserve+aboveReserve), cfg)
		p, batch := newTopic(b, "t"), recordtest.Values(strings.Repeat("x", 50_000))
		batch.MaxTimestamp = time.Now().UnixMilli()
		stored := 0
		for appendOne(b.store, p, batch).Err == nil {
			stored += 50_000
			synctest.Wait() // lets a trim run
		}
		require.Greater(t, stored, aboveReserve*9/10)
	})
}

// Appends wait for a slow trim. They neither fill the disk with copies, nor sync their own segments.
func TestBatchesShareTheirSyncsOnASmallDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const partitions, requests = 100, 60
		var syncs atomic.Int32
		slow := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "topics") {
				syncs.Add(1)
				time.Sleep(10 * time.Millisecond)
			}
			return nil
		})
		cfg := withoutSync()
		cfg.Dir, cfg.Sync = "/data", true
		v := &volumeBox{box: newBox(t, errorfs.Wrap(memdisk.New(volume.MetadataReserve+48<<20), slow), cfg)}
		request := v.wideTopic(partitions)
		for range requests {
			v.send(request)
		}
		require.Less(t, syncs.Load(), int32(partitions*requests/5))
	})
}

// A burst stops at the reserve, commits go on inside it, and lowering the
// retention lets writes resume.
func TestProducerStopsAtReserve(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := newSmallDisk(40 << 20)
		b := boxOn(t, disk)
		p, batch := newTopic(b, "t"), recordtest.Values(strings.Repeat("x", 100_000))
		batch.MaxTimestamp = time.Now().UnixMilli()
		for appendOne(b.store, p, batch).Err == nil {
		}
		usage, err := disk.GetDiskUsage("")
		require.NoError(t, err)
		require.InDelta(t, 32<<20, usage.AvailBytes, 101_000)

		require.NoError(t, b.store.Healthy(t.Context()))
		require.NoError(t, commitAt(b, p, 1))
		require.NoError(t, b.store.SaveGroup(t.Context(), "g", []byte("state")))
		require.NoError(t, b.store.ChangeEntries(t.Context(), "acl", map[string][]byte{"a": []byte("1")}))
		require.NoError(t, b.store.AlterTopic(t.Context(), p.Topic, func(map[string]string) (map[string]string, error) {
			return map[string]string{"retention.bytes": "0"}, nil
		}))
		synctest.Wait()
		require.NoError(t, appendOne(b.store, p, batch).Err)
	})
}

// When another program has taken every byte, the ballast file pays for the start
// and for deletions.
func TestStartOnFullDisk(t *testing.T) {
	t.Parallel()
	disk := newSmallDisk(100 << 20)
	b := boxOn(t, disk)
	p, other := fill(b), newTopic(b, "other")
	b.close()
	disk.setFree(0)
	b.open()
	require.NoError(t, b.store.Healthy(t.Context()))
	require.Len(t, readLog(t, b.store, p), 20)
	require.ErrorIs(t, appendOne(b.store, p, recordtest.Values("x")).Err, backend.ErrStorage)
	require.NoError(t, commitAt(b, p, 3))

	disk.setFree(1 << 20)
	require.ErrorContains(t, commitAt(b, p, 4), "less than 4 MiB free")
	require.NoError(t, commitAt(b, p, -1), "deleting an offset frees space")
	require.NoError(t, b.store.ChangeEntries(t.Context(), "acl", map[string][]byte{"a": nil}))
	_, err := b.store.DeleteRecords(t.Context(), p, 20)
	require.NoError(t, err)
	require.NoError(t, b.store.DeleteTopic(t.Context(), other.Topic))
}

// Without a single free byte the store serves reads, and writes resume by themselves.
func TestStartWithoutBallast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := newSmallDisk(100 << 20)
		b := boxOn(t, disk)
		p := fill(b)
		require.NoError(t, commitAt(b, p, 7))
		b.close()
		require.NoError(t, disk.Remove("/data/RESERVE"))
		disk.setFree(0)
		b.open()
		time.Sleep(time.Minute)
		require.ErrorIs(t, b.store.Healthy(t.Context()), syscall.ENOSPC)
		require.Len(t, readLog(t, b.store, p), 20)
		require.EqualValues(t, 7, committed(b, p))
		require.ErrorIs(t, commitAt(b, p, 8), backend.ErrStorage)

		disk.setFree(100 << 20)
		time.Sleep(2 * time.Second)
		require.NoError(t, b.store.Healthy(t.Context()))
		require.EqualValues(t, 20, appendOne(b.store, p, recordtest.Values("x")).BaseOffset)
	})
}

func TestFailedStoreReopens(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{"write": errorfs.OpFileWrite, "sync": errorfs.OpFileSyncData} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bad := badDisk(".log", syscall.EIO, kind)
				b := boxOn(t, errorfs.Wrap(vfs.NewCrashableMem(), bad))
				p, ctx := fill(b), t.Context()
				require.NoError(t, commitAt(b, p, 7))
				grown, stop := b.store.Watch([]backend.Partition{p})
				defer stop()

				bad.On()
				_, err := b.store.CreateTopic(ctx, backend.NewTopic{Name: "new", Partitions: 1})
				require.ErrorIs(t, err, backend.ErrStorage)
				time.Sleep(10500 * time.Millisecond)
				require.ErrorIs(t, b.store.Healthy(ctx), syscall.EIO)
				require.ErrorIs(t, appendOne(b.store, p, recordtest.Values("x")).Err, backend.ErrStorage)
				require.Len(t, readLog(t, b.store, p), 20)

				bad.Off()
				time.Sleep(time.Minute)
				require.NoError(t, b.store.Healthy(ctx))
				require.Len(t, grown, 1, "a waiting fetch must look again")
				require.EqualValues(t, 7, committed(b, p))
				require.EqualValues(t, 20, appendOne(b.store, p, recordtest.Values("x")).BaseOffset)
				b.close()
				require.ErrorIs(t, embedded.New(b.cfg, nil, b.opts).Healthy(ctx), backend.ErrUnavailable)
			})
		})
	}
}

// Pebble makes commits wait for a flush. If that keeps failing, they must fail too.
func TestCommitsDoNotWaitForFailingFlush(t *testing.T) {
	t.Parallel()
	bad := badDisk(".sst", syscall.EIO, errorfs.OpFileWrite)
	b := boxOn(t, errorfs.Wrap(vfs.NewCrashableMem(), bad))
	bad.On()
	var err error
	for state := make([]byte, 500_000); err == nil; {
		err = b.store.SaveGroup(t.Context(), "g", state)
	}
	require.ErrorIs(t, err, syscall.EIO)
	bad.Off()
	require.NoError(t, b.store.Reopen())
	require.NoError(t, b.store.SaveGroup(t.Context(), "g", []byte("state")))
}
