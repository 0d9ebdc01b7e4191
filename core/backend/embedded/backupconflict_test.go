package embedded_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

// slowTarget runs a function before it accepts its first bytes.
type slowTarget struct {
	archive   bytes.Buffer
	meanwhile func()
}

func (s *slowTarget) Write(b []byte) (int, error) {
	s.meanwhile()
	return s.archive.Write(b)
}

// backUpWhile takes a backup that waits for meanwhile after its first bytes. One that fails must not look complete.
func backUpWhile(b *box, maxHeld int, meanwhile func()) ([]byte, error) {
	target := &slowTarget{meanwhile: sync.OnceFunc(meanwhile)}
	err := b.store.BackUp(target, maxHeld)
	if err != nil {
		require.ErrorIs(b, checkArchive(&target.archive), archive.ErrTruncated)
	}
	return target.archive.Bytes(), err
}

func checkArchive(from io.Reader) error {
	r, err := archive.NewReader(from)
	if err != nil {
		return err
	}
	return r.CopyTo(archive.Discard{})
}

// topicWithSegments creates a topic of n segments, each with one large record of the same key.
func topicWithSegments(b *box, name string, n int, configs ...string) backend.Partition {
	p := newTopic(b, name, append(configs, "segment.bytes", "1048576")...)
	for i := range n {
		value := fmt.Append(nil, i, strings.Repeat("x", 600_000))
		batch := recordtest.New(recordtest.Record{Key: []byte("key"), Value: value}).At(time.Now().Add(-time.Hour).UnixMilli())
		require.NoError(b, appendOne(b.store, p, batch).Err)
	}
	return p
}

func TestBackupOutlastsEveryKindOfDeletion(t *testing.T) {
	t.Parallel()
	live := newBox(t, nil, withoutSync())
	expired := topicWithSegments(live, "expired", 3, "retention.ms", "1000")
	compacted := topicWithSegments(live, "compacted", 3, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	trimmed := topicWithSegments(live, "trimmed", 3)
	deleted := topicWithSegments(live, "deleted", 3)
	limited := topicWithSegments(live, "limited", 3)
	all := []backend.Partition{expired, compacted, trimmed, deleted, limited}
	want := committedValues(live, expired)

	saved, err := backUpWhile(live, 15, func() {
		live.store.Retain()
		live.store.Compact()
		_, err := live.store.DeleteRecords(t.Context(), trimmed, 3)
		require.NoError(t, err)
		require.NoError(t, live.store.DeleteTopic(t.Context(), deleted.Topic))
		live.store.ApplyLimit(2 << 20)
		require.NoError(t, appendOne(live.store, limited, recordtest.Values("later")).Err)
		for _, p := range all {
			require.NotContains(t, contents(t, live.fs, "/data/topics"), segmentPath(live, p, "0"), "no deletion is postponed")
		}
	})
	require.NoError(t, err)
	b := restoreArchive(t, saved, false)
	for _, p := range all {
		require.Equal(t, want, committedValues(b, p))
	}
}

func TestBackupOutlastsRetentionInThousandsOfPartitions(t *testing.T) {
	t.Parallel()
	const partitions = 5000
	cfg := withoutSync()
	cfg.Dir, cfg.RetentionInterval = "/data", time.Hour
	live := newBox(t, memdisk.New(1<<30), cfg)
	topic, err := live.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: partitions, Overrides: map[string]string{"retention.ms": "3600000"}})
	require.NoError(t, err)
	var all []backend.Partition
	for index := range int32(partitions) {
		all = append(all, backend.Partition{Topic: topic.ID, Index: index})
		require.NoError(t, appendOne(live.store, all[index], recordtest.Values("a").At(1)).Err)
	}
	saved, err := backUpWhile(live, partitions, live.store.Retain)
	require.NoError(t, err)
	require.Zero(t, live.kept(all...))
	require.Equal(t, partitions, restoreArchive(t, saved, false).kept(all...))
}

func TestBackupFailsBeyondItsDescriptors(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := topicWithSegments(b, "t", 3)
	_, err := backUpWhile(b, 2, func() { require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic)) })
	require.ErrorContains(t, err, "more than 2 segments were deleted")
	require.NoError(t, b.store.BackUp(io.Discard, 2))
}

func TestBackupOfAFullDiskGivesWayToProducers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := boxOn(t, memdisk.New(48<<20))
		old, p := topicWithSegments(b, "old", 10), newTopic(b, "t")
		for appendOne(b.store, p, batchAt(0)).Err == nil {
		}
		_, err := backUpWhile(b, 100, func() { require.NoError(t, b.store.Tick()) })
		require.NoError(t, err, "it holds no deleted file")

		_, err = backUpWhile(b, 100, func() {
			require.NoError(t, b.store.DeleteTopic(t.Context(), old.Topic))
			synctest.Wait()
			b.fill(300, p)
		})
		require.ErrorIs(t, err, volume.ErrSpaceNeeded)
	})
}

func TestBackupFailsWithTheStore(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/topics/", "/meta/"} {
		disk := disktest.New()
		b := boxOn(t, disk)
		b.store.StopSupervisor()
		p := topicWithSegments(b, "t", 2, "flush.messages", "1")
		_, err := backUpWhile(b, 100, func() {
			disk.Fail(errorfs.OpFileSyncData, path, syscall.EIO)
			appendOne(b.store, p, recordtest.Values("a"))
			_, _ = b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "other", Partitions: 1})
			disk.Inject(nil)
		})
		require.ErrorIs(t, err, backend.ErrStorage, path)
		require.ErrorIs(t, b.store.BackUp(io.Discard, 100), backend.ErrStorage, path)
		require.NoError(t, b.store.Reopen())
		require.NoError(t, b.store.BackUp(io.Discard, 100))
	}
}

func TestBackupFailsWithoutAllRecords(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	b := boxOn(t, disk)
	p := topicWithSegments(b, "t", 2)
	first := segmentPath(b, p, "0")

	disk.Fail(errorfs.OpFileRead, first, syscall.EIO)
	require.ErrorIs(t, b.store.BackUp(io.Discard, 100), syscall.EIO)
	require.NoError(t, b.store.Healthy(t.Context()))

	disk.Fail(errorfs.OpStat, first, syscall.EACCES)
	b.reopen()
	require.ErrorContains(t, b.store.BackUp(io.Discard, 100), "a partition is offline")
}
