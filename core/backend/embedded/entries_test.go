package embedded_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

func TestEntriesAreCheckedBeforeTheyChange(t *testing.T) {
	t.Parallel()
	disk := newSmallDisk(100 << 20)
	b := boxOn(t, disk)
	change := func(kind string, value []byte) error {
		return b.store.ChangeEntries(t.Context(), kind, map[string][]byte{"name": value})
	}
	require.ErrorIs(t, change("kind", make([]byte, backend.MaxEntries)), backend.ErrTooLarge)
	require.NoError(t, disk.Remove("/data/RESERVE"))
	disk.setFree(1 << 20)
	require.NoError(t, b.store.Tick())
	require.ErrorIs(t, change("kind", []byte("x")), backend.ErrStorage)
	require.NoError(t, change("kind", nil))
}

func TestFailedStoreRejectsTheDeletionOfAnEntryForCertain(t *testing.T) {
	t.Parallel()
	onVolume(t, "a sync has failed", false, func(t *testing.T, v *volumeBox) {
		v.failMetadata()
		err := v.store.ChangeEntries(t.Context(), "kind", map[string][]byte{"name": nil})
		require.ErrorIs(t, err, syscall.EIO)
		require.NotErrorIs(t, err, backend.ErrOutcomeUnknown)
	})
}
