package embedded_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
)

// strictBox returns a box whose store must exist, on a file system with only these directories.
func strictBox(t *testing.T, dirs ...string) *box {
	b := &box{TB: t, fs: vfs.NewCrashableMem(), cfg: withoutSync()}
	b.cfg.Dir, b.cfg.MustExist = "/volume/data", true
	for _, dir := range dirs {
		require.NoError(t, b.fs.MkdirAll(dir, 0o700))
	}
	root, err := b.fs.OpenDir("/")
	require.NoError(t, err)
	require.NoError(t, root.Sync())
	require.NoError(t, root.Close())
	t.Cleanup(b.close)
	return b
}

func (b *box) createStore() error {
	return embedded.Create(b.Context(), b.cfg, embedded.Options{FS: b.fs})
}

func TestStoreThatMustExistLeavesAnEmptyMountPointAlone(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"/volume", "/volume/data", "/volume/data/lost+found"} {
		b := strictBox(t, dir)
		before := b.fs.(*vfs.MemFS).String()
		_, err := b.try()
		require.ErrorContains(t, err, "storage.dir /volume/data contains no store, and storage.must_exist is set", dir)
		require.Equal(t, before, b.fs.(*vfs.MemFS).String())
	}
}

// The directories are what an interrupted creation leaves behind.
func TestOnlyCreateMakesAStoreThatMustExist(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"/volume", "/volume/data/topics", "/volume/data/meta"} {
		b := strictBox(t, dir)
		for range 2 {
			_, err := b.try()
			require.ErrorContains(t, err, "contains no store", dir)
		}
		require.NoError(t, b.createStore(), dir)
		b.fs = crashed(b.fs.(*vfs.MemFS), 0, 1)
		b.open()
	}
}

func TestCreateKeepsAnExistingStore(t *testing.T) {
	t.Parallel()
	b := strictBox(t, "/volume")
	require.NoError(t, b.createStore())
	_, err := b.open().CreateTopic(t.Context(), backend.NewTopic{Name: "orders", Partitions: 1})
	require.NoError(t, err)
	require.ErrorContains(t, b.createStore(), "is in use by another gateway")
	b.close()
	require.ErrorContains(t, b.createStore(), "already contains a store")
	_, err = b.open().CreateTopic(t.Context(), backend.NewTopic{Name: "orders", Partitions: 1})
	require.ErrorIs(t, err, backend.ErrTopicExists)

	b.close()
	require.NoError(t, b.fs.MkdirAll("/volume/data/topics/any", 0o700))
	require.NoError(t, b.fs.RemoveAll("/volume/data/meta"))
	require.ErrorContains(t, b.createStore(), "directory is missing, but segment files")
}
