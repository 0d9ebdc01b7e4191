package embedded

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// Pebble retries failed background work in a tight loop, so the file system adds the pause.
func TestTableCreationPausesAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &walFS{FS: vfs.NewMem()}
		pause := func(name string) time.Duration {
			began := time.Now()
			f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			require.NoError(t, f.Close())
			return time.Since(began)
		}
		require.Zero(t, pause("1.sst"))
		fs.lastFailure.Store(time.Now().UnixNano())
		require.Zero(t, pause("2.log"))
		require.Equal(t, retryPause, pause("3.sst"))
		require.Zero(t, pause("4.sst"))
	})
}

// A start that fails before it has created its log must leave the old one.
func TestOldLogOutlivesFailedCreation(t *testing.T) {
	mem := vfs.NewMem()
	old, err := mem.Create("1.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, old.Close())
	fs := &walFS{FS: mem}
	requireFiles := func(want ...string) {
		t.Helper()
		names, err := mem.List("/")
		require.NoError(t, err)
		require.Equal(t, want, names)
	}
	require.NoError(t, fs.Remove("1.log"))
	_, err = fs.Create("no-such-directory/2.log", vfs.WriteCategoryUnspecified)
	require.Error(t, err)
	requireFiles("1.log")

	created, err := fs.Create("3.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, created.Close())
	requireFiles("3.log")
}
