package embedded_test

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// contents returns every file below a directory, by path. It leaves out a file that disappears between the listing and
// the read, because Pebble removes its obsolete files in the background of a running store.
func contents(t testing.TB, files vfs.FS, dir string) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	require.NoError(t, addDirectory(all, files, dir))
	return all
}

func addDirectory(all map[string][]byte, files vfs.FS, dir string) error {
	names, err := files.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		err := addEntry(all, files, path.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func addEntry(all map[string][]byte, files vfs.FS, name string) error {
	info, err := files.Stat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return addDirectory(all, files, name)
	}
	f, err := files.Open(name)
	if err != nil {
		return err
	}
	all[name], err = io.ReadAll(f)
	return errors.Join(err, f.Close())
}

func TestContentsLeavesOutAFileThatDisappears(t *testing.T) {
	t.Parallel()
	const kept, obsolete = "/data/meta/OPTIONS-000007", "/data/meta/OPTIONS-000003"
	for _, removedBefore := range []errorfs.OpKind{errorfs.OpStat, errorfs.OpOpen} {
		mem := vfs.NewMem()
		require.NoError(t, mem.MkdirAll("/data/meta", 0o700))
		for _, name := range []string{kept, obsolete} {
			require.NoError(t, volume.NewFS(mem).WriteFile(name, []byte("options")))
		}
		files := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == removedBefore && op.Path == obsolete {
				require.NoError(t, mem.Remove(obsolete))
			}
			return nil
		}))
		require.Equal(t, map[string][]byte{kept: []byte("options")}, contents(t, files, "/data"))
	}
}
