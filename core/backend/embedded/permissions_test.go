//go:build unix

package embedded_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// Other users of the machine cannot access what the store creates, because it
// holds credentials.
func TestNobodyElseGetsAtTheStore(t *testing.T) {
	t.Parallel()
	cfg := withoutSync()
	cfg.Dir = filepath.Join(t.TempDir(), "new", "data")
	b := newBox(t, vfs.Default, cfg)
	newTopic(b, "t")
	for _, path := range []string{cfg.Dir, filepath.Join(cfg.Dir, "topics"), filepath.Join(cfg.Dir, "meta")} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o700), info.Mode().Perm(), path)
	}
}
