package kv

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// withUnreadableTables reopens the store, so that nothing is cached, and fails the reads of its tables.
func (b *metaBox) withUnreadableTables() {
	require.NoError(b.t, b.Close())
	b.open(ReadOnly)
	b.disk.Fail(errorfs.OpFileReadAt, ".sst", syscall.EIO)
}

func TestClearDeletesARangeOnlyForManyKeys(t *testing.T) {
	for keys, wantRange := range map[int]bool{maxPointDeletions: false, maxPointDeletions + 1: true} {
		onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
			filling := b.Batch()
			for i := range keys {
				filling.Set(fmt.Appendf(nil, "a%05d", i), nil)
			}
			require.NoError(t, filling.Commit(Buffered))

			clearing := b.Batch()
			clearing.ClearPrefix([]byte("a"))
			hasRange := false
			for changes := clearing.changes.Reader(); len(changes) > 0; {
				kind, _, _, _, _ := changes.Next()
				hasRange = hasRange || kind == pebble.InternalKeyKindRangeDelete
			}
			require.Equal(t, wantRange, hasRange)
			require.NoError(t, clearing.Commit(Buffered))
			require.NoError(t, b.Scan([]byte("a"), func(_, _ []byte) error { return ErrStopScan }), "no key is left")
			require.Equal(t, "old", b.shown())
		})
	}
}

func TestBatchFailsIfClearCannotRead(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		b.withUnreadableTables()
		batch := b.Batch()
		batch.ClearPrefix([]byte("key"))
		b.disk.Inject(nil)
		batch.ClearPrefix([]byte("other"))
		require.ErrorIs(t, batch.Commit(Buffered), syscall.EIO)
	})
}

func TestRefusedBatchIsNotAcknowledgedByItsSync(t *testing.T) {
	onMeta(t, WriteSynced, func(t *testing.T, b *metaBox) {
		var invalid pebble.Batch
		require.NoError(t, invalid.SetRepr(append(make([]byte, batchrepr.HeaderLen), 0xff)))
		require.ErrorIs(t, b.apply(&invalid, Acknowledged, nil), pebble.ErrInvalidBatch)
	})
}
