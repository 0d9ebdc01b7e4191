// Package dirtest creates temporary directories with properties that those of t.TempDir lack on
// macOS, where they are private to the user and lie behind a symbolic link.
package dirtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Resolved returns a directory whose path has no symbolic link.
func Resolved(t testing.TB) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	return dir
}

// Public returns a directory that every user of the machine can reach and list.
func Public(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "kafka-gateway-test-")
	if err != nil {
		t.Skip("no directory that all users share:", err)
	}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755)) // #nosec G302 -- that is its purpose
	return dir
}
