package embedded_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// backup copies the files of the running store. Each restore takes a minute.
func (b *box) backup() (backend.Backend, func() backend.Backend) {
	saved, later := crashed(b.fs.(*vfs.MemFS), 100, 1), time.Duration(0)
	return b.store, func() backend.Backend {
		b.close()
		later += time.Minute
		b.fs, b.opts.Now = crashed(saved, 100, 1), func() time.Time { return time.Now().Add(later) }
		return b.open()
	}
}

func epochEnd(b *box, p backend.Partition, epoch int32) backend.EpochEnd {
	b.Helper()
	end, err := b.store.EpochEnd(b.Context(), p, epoch)
	require.NoError(b, err)
	return end
}

// The clock is before 2025, so the epochs count up from the stored one.
func TestEpochAfterLostTail(t *testing.T) {
	t.Parallel()
	b, _, p := newCompactBox(t, withoutSync(), "cleanup.policy", "delete")
	put(b, p, recordtest.Values("a", "b"))
	b.reopen()
	put(b, p, recordtest.Values("lost", "lost"))
	require.EqualValues(t, 1, b.store.LeaderEpoch(p.Topic))

	b.opts.BootID = func() string { return "after the power failure" }
	b.lose(0)
	require.EqualValues(t, 2, b.store.LeaderEpoch(p.Topic))
	put(b, p, recordtest.Values("c", "d", "e"))
	require.Equal(t, backend.EpochEnd{Epoch: 0, Offset: 2}, epochEnd(b, p, 1))
}

// A consumer that read records which compaction then removed has lost nothing.
func TestEpochEndsAfterCompaction(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync())
	for _, run := range [][]string{{"a=1", "b=1"}, {"b=2", "b=3", "c=1"}, {"d=1"}} {
		for _, text := range run {
			put(b, p, pairs(at.ms(), text))
		}
		b.reopen()
	}
	roll(at)
	put(b, p, pairs(at.ms(), "e=1"))
	b.store.Compact()
	require.Equal(t, []string{"0 a=1", "3 b=3", "4 c=1", "5 d=1", "6 e=1"}, left(t, b.store, p))
	for epoch, end := range []int64{3, 5, 6, 7} {
		require.Equal(t, backend.EpochEnd{Epoch: int32(epoch), Offset: end}, epochEnd(b, p, int32(epoch)))
	}
}

// Consumers validate their position after a restart, before they read anything.
func TestEpochEndBesideDamage(t *testing.T) {
	t.Parallel()
	b, _, p := newCompactBox(t, withoutSync(), "cleanup.policy", "delete")
	batch := recordtest.Values("v")
	put(b, p, batch)
	put(b, p, batch)
	name := b.fs.PathJoin("/data/topics", p.Topic.String(), b.store.SegmentFiles(p)[0])
	b.close()
	edit(t, b.fs, name, func(file []byte) []byte {
		clear(file[len(batch.Bytes()):])
		return file
	})
	b.open()
	require.Equal(t, backend.EpochEnd{Offset: 2}, epochEnd(b, p, 0))
}

// A restore can undo the creation of partitions that clients know in a later epoch.
func TestAddedPartitionsShareTheEpoch(t *testing.T) {
	t.Parallel()
	b, _, p := newCompactBox(t, withoutSync())
	b.reopen()
	require.NoError(t, b.store.GrowTopic(t.Context(), p.Topic, 2))
	p.Index = 1
	put(b, p, pairs(recordtest.Time, "a=1"))
	require.EqualValues(t, 1, batches(t, b.store, p)[0].LeaderEpoch)
	require.Equal(t, backend.EpochEnd{}, epochEnd(b, p, 0))
}

// A client that has seen an epoch refuses lower ones, so a retry must not give out one that a crash could lose.
func TestEpochIsRaisedOnlyOnceItIsStored(t *testing.T) {
	t.Parallel()
	onVolume(t, "a failed sync", true, func(t *testing.T, v *volumeBox) {
		const sourceEpoch = 1000
		p := newTopic(v.box, "t", mirror.SourceConfig, "s")
		before := v.store.LeaderEpoch(p.Topic)
		v.fail(1, errorfs.OpFileSyncData, "meta", syscall.EIO)
		for range 2 {
			require.ErrorIs(t, v.store.RaiseEpoch(t.Context(), p, "s", sourceEpoch), backend.ErrStorage)
			require.Equal(t, before, v.store.LeaderEpoch(p.Topic))
		}

		require.NoError(t, v.store.Reopen())
		require.NoError(t, v.store.RaiseEpoch(t.Context(), p, "s", sourceEpoch))
		raised := v.store.LeaderEpoch(p.Topic)
		require.Greater(t, raised, int32(sourceEpoch))
		v.powerFailure()
		require.Greater(t, v.store.LeaderEpoch(p.Topic), raised)
	})
}
