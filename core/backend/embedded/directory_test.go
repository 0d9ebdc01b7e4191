//go:build linux || darwin

package embedded_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// These tests need the operating system's file system.

func boxIn(t *testing.T, dir string) *box {
	cfg := withoutSync()
	cfg.Dir = dir
	return newBox(t, vfs.Default, cfg)
}

// filesBelow returns the contents of all files, by their relative paths.
func filesBelow(t *testing.T, dir string) map[string]string {
	files, root := map[string]string{}, os.DirFS(dir)
	require.NoError(t, fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			data, readErr := fs.ReadFile(root, path)
			files[path], err = string(data), readErr
		}
		return err
	}))
	return files
}

// Renames stand in for a mount, and for a restore under a running gateway.
func TestStoreWritesOnlyIntoTheDirectoryThatItHasLocked(t *testing.T) {
	t.Parallel()
	for name, swapped := range map[string][]string{
		"its parent": {"."}, "the directory": {"data"}, "its contents": {"data/LOCK", "data/meta", "data/topics"},
		"the metadata": {"data/meta"}, "the topics": {"data/topics"},
	} {
		for ending, notices := range map[string]bool{"stopped at once": false, "left running": true} {
			t.Run(name+"/"+ending, func(t *testing.T) {
				t.Parallel()
				lib, volume := filepath.Join(t.TempDir(), "lib"), filepath.Join(t.TempDir(), "volume")
				other := boxIn(t, volume+"/data")
				fill(other)
				other.close()
				b := boxIn(t, lib+"/data")
				p := newTopic(b, "own")
				b.opts.Log = nil
				b.reopen()
				for _, path := range swapped {
					require.NoError(t, os.Rename(filepath.Join(lib, path), filepath.Join(t.TempDir(), "hidden")))
					require.NoError(t, os.Rename(filepath.Join(volume, path), filepath.Join(lib, path)))
				}
				foreign := func() (all []map[string]string) {
					for _, path := range swapped {
						if filepath.Base(path) != "LOCK" {
							all = append(all, filesBelow(t, filepath.Join(lib, path)))
						}
					}
					return all
				}
				before := foreign()

				appendOne(b.store, p, recordtest.Values("creates a segment"))
				if notices {
					_ = b.store.Tick()
					require.ErrorContains(t, problem.StrandedBy(b.store)(), "storage.dir was replaced or mounted over")
					require.ErrorIs(t, appendOne(b.store, p, recordtest.Values("b")).Err, backend.ErrStorage)
					require.Contains(t, b.store.Outages()[0].Remedy, "has the right store")
				}
				_ = b.store.Close()
				b.store = nil
				require.Equal(t, before, foreign())
			})
		}
	}
}

func TestStoreStopsWhenItsDirectoryIsHidden(t *testing.T) {
	t.Parallel()
	b := boxIn(t, filepath.Join(t.TempDir(), "data"))
	require.NoError(t, b.store.Tick())
	require.NoError(t, problem.StrandedBy(b.store)())
	require.NoError(t, os.Rename(b.cfg.Dir, b.cfg.Dir+".old"))
	_ = b.store.Tick()
	require.ErrorContains(t, problem.StrandedBy(b.store)(), "hidden by a rename or a mount")
	require.Error(t, b.store.Close())
	b.store = nil
	require.NoDirExists(t, b.cfg.Dir)
}

func TestStoreFollowsSymbolicLinks(t *testing.T) {
	t.Parallel()
	b := boxIn(t, filepath.Join(t.TempDir(), "data"))
	p := fill(b)
	b.close()
	topic := filepath.Dir(segmentPath(b, p, "0"))
	for _, path := range []string{segmentPath(b, p, "0"), topic, filepath.Dir(topic), b.cfg.Dir + "/meta", b.cfg.Dir} {
		elsewhere := filepath.Join(t.TempDir(), "elsewhere")
		require.NoError(t, os.Rename(path, elsewhere))
		require.NoError(t, os.Symlink(elsewhere, path))
	}
	b.open()
	require.NoError(t, appendOne(b.store, p, recordtest.Values("more")).Err)
	require.NoError(t, b.store.Tick())
	require.NoError(t, b.store.Healthy(t.Context()))
	b.close()
	report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
	require.NoError(t, err)
	require.Empty(t, report.Problems)
	require.EqualValues(t, 21, report.Records)
}

func TestStoreInARelativeDirectory(t *testing.T) {
	for _, dir := range []string{".", "..", "../data", "data/"} {
		// The shell reaches the working directory through a link, from which ".." leads elsewhere.
		working, link := filepath.Join(t.TempDir(), "a", "b"), filepath.Join(t.TempDir(), "link")
		require.NoError(t, os.MkdirAll(working, 0o700))
		require.NoError(t, os.Symlink(working, link))
		t.Chdir(link)
		b := boxIn(t, dir)
		fill(b)
		require.NoError(t, b.store.Tick(), dir)
		require.NoError(t, b.store.Healthy(t.Context()), dir)
		b.close()
	}
}

func TestVerifyCreatesNothing(t *testing.T) {
	t.Parallel()
	b := boxIn(t, t.TempDir())
	b.close()
	for _, name := range []string{"LOCK", "meta/LOCK", "topics"} {
		require.NoError(t, os.Remove(filepath.Join(b.cfg.Dir, name)))
	}
	before := filesBelow(t, b.cfg.Dir)
	report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
	require.NoError(t, err)
	require.Empty(t, report.Problems)
	require.Equal(t, before, filesBelow(t, b.cfg.Dir))
	require.NoDirExists(t, b.cfg.Dir+"/topics")

	b.open()
	_, err = embedded.Verify(t.Context(), b.cfg, b.opts)
	require.ErrorContains(t, err, "in use by another gateway")
}

func TestDesktopFilesAreNoDamage(t *testing.T) {
	t.Parallel()
	b := boxIn(t, t.TempDir())
	fill(b)
	b.close()
	require.NoError(t, filepath.WalkDir(b.cfg.Dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || strings.HasPrefix(entry.Name(), "._") {
			return err
		}
		names := []string{filepath.Join(filepath.Dir(path), "._"+entry.Name())}
		if entry.IsDir() {
			names = append(names, path+"/.DS_Store", path+"/Thumbs.db", path+"/desktop.ini", path+"/.directory")
		}
		for _, name := range names {
			require.NoError(t, os.WriteFile(name, []byte("left by a desktop"), 0o600))
		}
		return nil
	}))
	report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
	require.NoError(t, err)
	require.Empty(t, report.Problems)
	b.open()
}

const serviceUser = 65534

// serviceStore returns a stopped store that belongs to another user, with a damaged segment.
func serviceStore(t *testing.T) (_ *box, segment string) {
	b := boxIn(t, t.TempDir())
	segment = segmentPath(b, fill(b), "0")
	b.close()
	edit(t, vfs.Default, segment, flipAt(100))
	if os.Lchown(segment, serviceUser, serviceUser) != nil {
		t.Skip("needs root")
	}
	require.NoError(t, filepath.WalkDir(b.cfg.Dir, func(path string, _ fs.DirEntry, _ error) error {
		return os.Lchown(path, serviceUser, serviceUser) // #nosec G122 -- the test's own directory
	}))
	return b, segment
}

func TestRepairAsRootLeavesNoFileOfRoots(t *testing.T) {
	t.Parallel()
	b, _ := serviceStore(t)
	require.NoError(t, os.RemoveAll(b.cfg.Dir+"/meta"))
	require.NoError(t, os.Remove(b.cfg.Dir+"/LOCK"))
	report, err := embedded.Repair(t.Context(), b.cfg, b.opts)
	require.NoError(t, err)
	require.NotEmpty(t, report.Quarantine)
	require.NoError(t, filepath.Walk(b.cfg.Dir, func(path string, info fs.FileInfo, err error) error {
		require.NoError(t, err)
		stat := info.Sys().(*syscall.Stat_t)
		require.Equal(t, [2]uint32{serviceUser, serviceUser}, [2]uint32{stat.Uid, stat.Gid}, path)
		return nil
	}))
}

func TestFilesThatTheServiceCannotOpenAreReported(t *testing.T) {
	t.Parallel()
	b, _ := serviceStore(t)
	for _, name := range []string{"/LOCK", "/meta"} {
		require.NoError(t, os.Chown(b.cfg.Dir+name, 0, 0))
		require.NoError(t, os.Chmod(b.cfg.Dir+name, 0o700)) // #nosec G302 -- one is a directory
		report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
		require.NoError(t, err)
		require.Equal(t, b.cfg.Dir+"/LOCK", report.Problems[0].Path)
		require.Contains(t, report.Problems[0].Description, map[string]string{"/LOCK": "cannot open it: ", "/meta": "cannot open it and 1 more: "}[name])
	}
	_, err := embedded.Repair(t.Context(), b.cfg, b.opts)
	require.ErrorContains(t, err, "chown -R 65534:65534 "+b.cfg.Dir)
}
