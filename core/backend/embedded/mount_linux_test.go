package embedded_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/iggykafka/gateway/core/backend/embedded"
)

// loopVolume is ext4 on a loop device.
type loopVolume struct {
	t          *testing.T
	image, dir string
}

func runCommand(name string, args ...string) error { return exec.Command(name, args...).Run() } // #nosec G204 -- the test's own commands

func newLoopVolume(t *testing.T) loopVolume {
	if _, err := exec.LookPath("mkfs.ext4"); err != nil || os.Geteuid() != 0 || testing.Short() {
		t.Skip("needs root, mkfs.ext4 and no -short")
	}
	v := loopVolume{t, filepath.Join(t.TempDir(), "image"), t.TempDir()}
	require.NoError(t, runCommand("mkfs.ext4", "-q", v.image, "128M"))
	if err := runCommand("mount", "-o", "loop", v.image, v.dir); err != nil {
		t.Skipf("cannot mount a loop device: %v", err)
	}
	t.Cleanup(func() { require.NoError(t, runCommand("umount", "--lazy", v.dir)) })
	return v
}

// powerOff stops the file system without writing anything more.
func (v loopVolume) powerOff() {
	root, err := os.Open(v.dir)
	require.NoError(v.t, err)
	defer root.Close()
	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH
	require.NoError(v.t, unix.IoctlSetPointerInt(int(root.Fd()), shutDown, withoutFlush))
}

func (v loopVolume) remount() {
	require.NoError(v.t, runCommand("umount", v.dir))
	require.NoError(v.t, runCommand("mount", "-o", "loop", v.image, v.dir))
}

// These tests do not run in parallel, because another test's child process could keep a mount busy.

func TestCopyOfAStoreSurvivesAPowerFailure(t *testing.T) {
	v := newLoopVolume(t)
	b := boxIn(t, t.TempDir())
	p := fill(b)
	b.close()
	require.NoError(t, os.Remove(b.cfg.Dir+"/RESERVE"))
	original := os.DirFS(b.cfg.Dir)
	b.opts.Log = nil
	for name, use := range map[string]func(){
		"restore": func() { b.open() },
		"backup": func() {
			_, err := embedded.Verify(t.Context(), b.cfg, b.opts)
			require.NoError(t, err)
		},
		"repair": func() {
			_, err := embedded.Repair(t.Context(), b.cfg, b.opts)
			require.NoError(t, err)
		},
	} {
		b.cfg.Dir = filepath.Join(v.dir, name, "data")
		require.NoError(t, os.CopyFS(b.cfg.Dir, original))
		use()
		v.powerOff()
		if b.store != nil {
			_ = b.store.Close()
		}
		v.remount()
		bounds, err := b.open().Bounds(t.Context(), p)
		require.NoError(t, err, name)
		require.Equal(t, int64(20), bounds.End, name)
		requireLog(b, p, 20)
		b.close()
	}
}

func TestReadOnlySnapshotCanBeVerifiedButNotStarted(t *testing.T) {
	v := newLoopVolume(t)
	b := boxIn(t, v.dir+"/data")
	b.cfg.Sync = true
	b.opts.Log = nil
	b.reopen()
	fill(b)
	v.powerOff() // the records are only in the shared log
	_ = b.store.Close()
	b.store = nil
	v.remount()
	require.NoError(t, runCommand("mount", "-o", "remount,ro", v.dir))

	report, err := embedded.Verify(t.Context(), b.cfg, b.opts)
	require.NoError(t, err)
	require.Empty(t, report.Problems)
	require.EqualValues(t, 20, report.Records)
	_, err = b.try()
	require.ErrorContains(t, err, "mount the file system for writing")
}
