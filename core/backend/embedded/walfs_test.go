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
		fs.failed.Store(time.Now().UnixNano())
		require.Zero(t, pause("2.log"))
		require.Equal(t, retryPause, pause("3.sst"))
		require.Zero(t, pause("4.sst"))
	})
}
