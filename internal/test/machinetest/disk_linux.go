package machinetest

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Disk is an ext4 file system on a loop device.
type Disk struct {
	// Path is where it is mounted.
	Path string

	t     testing.TB
	image string
}

func newDisk(t testing.TB) *Disk {
	dir := t.TempDir()
	d := &Disk{Path: filepath.Join(dir, "disk"), t: t, image: filepath.Join(dir, "image")}
	d.format()
	t.Cleanup(d.unmount)
	return d
}

// Fail drops all writes that have not been synced, as a power failure does, and refuses new ones until Restart.
func (d *Disk) Fail() { ShutDown(d.t, d.Path) }

// Restart mounts the disk again. No program may be using it.
func (d *Disk) Restart() {
	d.unmount()
	d.mount()
}

// Replace mounts an empty disk in this one's place. No program may be using it.
func (d *Disk) Replace() {
	d.unmount()
	d.format()
}

func (d *Disk) format() {
	shell(d.t, `mkdir -p "$2"; rm -f "$1"; truncate --size=16G "$1"; mkfs.ext4 -q -b 4096 -E lazy_itable_init,lazy_journal_init "$1"`, d.image, d.Path)
	d.mount()
}

func (d *Disk) mount() { shell(d.t, `mount -o loop,discard,noinit_itable "$1" "$2"`, d.image, d.Path) }

// unmount waits, because the kernel releases the files of io_uring only after their process has exited.
// While the image has its loop device, a mount would return the same failed file system.
func (d *Disk) unmount() {
	const script = `umount --quiet "$2" || true; losetup --associated "$1"`
	require.EventuallyWithT(d.t, func(t *assert.CollectT) {
		output, err := exec.Command("sh", "-ec", script, "sh", d.image, d.Path).CombinedOutput() // #nosec G204 -- the test's own files
		require.NoError(t, err, "%s", output)
		require.Empty(t, string(output))
	}, Timeout, 50*time.Millisecond)
}

// ShutDown stops the XFS or ext4 file system that has a path, without writing its journal or its cached pages.
func ShutDown(t testing.TB, path string) {
	const shutDown, withoutFlush = 0x8004587d, 2 // XFS_IOC_GOINGDOWN and XFS_FSOP_GOING_FLAGS_NOLOGFLUSH, which ext4 shares
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	require.NoError(t, err)
	defer unix.Close(fd)
	require.NoError(t, unix.IoctlSetPointerInt(fd, shutDown, withoutFlush))
}
