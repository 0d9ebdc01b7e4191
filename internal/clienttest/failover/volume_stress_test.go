//go:build stress && linux

package failover

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/iggykafka/gateway/internal/test/machinetest"
)

// TestStressMovedVolume takes the volume of a gateway with storage.sync away under load, and starts
// the gateway again on what the volume has kept. It needs root, loop devices and xfsprogs.
//
// The boot ID stays the same, which is the harder case: nothing tells the store that the page cache
// is gone.
func TestStressMovedVolume(t *testing.T) {
	for _, fileSystem := range []string{"xfs", "ext4"} {
		t.Run(fileSystem, func(t *testing.T) {
			v := newVolume(t, fileSystem)
			flags := []string{"--storage.dir", filepath.Join(v.mountPoint, "data"), "--storage.sync", "--storage.must_exist"}
			output, err := program().Command(t, append([]string{"storage", "init"}, flags...)...).CombinedOutput()
			require.NoError(t, err, "%s", output)
			s := startLone(t, append(flags, "--storage.compaction.interval=200ms")...)

			random := s.seeded()
			aMoment := func() { time.Sleep(time.Duration(random.Int64N(int64(300 * time.Millisecond)))) }
			move := func(name string, fail func()) fault {
				return fault{"volume: " + name, func(s *scene) {
					aMoment()
					fail()
					s.lone.Kill()
					s.workload.StartProducers()
					v.detach()
					v.attach()
					s.lone.Start()
				}}
			}
			powerFails := func() {
				s.lone.pause()
				v.fail()
			}
			// The gateway has every chance to acknowledge what the device has not stored.
			outlives := func(failure func()) func() {
				return func() {
					failure()
					await(t, "the gateway to report its volume", func() bool { return !s.lone.active() })
				}
			}
			s.stress(
				move("the machine fails", powerFails),
				move("the device fails", outlives(v.fail)),
				move("only writes fail", outlives(v.failWrites)),
				move("fails again in the start", func() {
					powerFails()
					s.lone.Kill()
					v.detach()
					v.attach()
					s.lone.Start()
					aMoment()
					v.failWrites()
					aMoment()
				}),
				move("not mounted at first", func() {
					powerFails()
					s.lone.Kill()
					v.detach()
					s.lone.Start()
					await(t, "the gateway to refuse the mount point", func() bool {
						return strings.HasSuffix(s.lone.Output(), "run kafka-gateway storage init\n")
					})
					require.Error(t, s.lone.Wait())
					require.NoDirExists(t, filepath.Join(v.mountPoint, "data"))
				}),
			)
		})
	}
}

// volume is a file system on a loop device. The device's image is in a second file system, the
// pool, whose page cache acts as the device's write cache.
type volume struct {
	t               *testing.T
	pool, poolImage string
	mountPoint      string
	image           string
	mounted         []string // the mount points in use, in the order of mounting
}

func newVolume(t *testing.T, fileSystem string) *volume {
	if control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0); err != nil || control.Close() != nil || os.Geteuid() != 0 {
		t.Skip("needs root and loop devices")
	}
	for _, name := range []string{"mkfs.xfs", "mkfs." + fileSystem, "findmnt"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("no %s on PATH", name)
		}
	}
	dir := t.TempDir()
	v := &volume{t: t, pool: dir + "/pool", poolImage: dir + "/pool.image", mountPoint: dir + "/volume", image: dir + "/pool/volume.image"}
	v.must("mkdir", v.pool, v.mountPoint)
	v.must("truncate", "--size=3G", v.poolImage)
	v.must("mkfs.xfs", "-q", v.poolImage)
	if output, err := v.run("mount", "-o", "loop", v.poolImage, v.pool); err != nil {
		t.Skipf("cannot mount XFS: %s", output)
	}
	v.mounted = []string{v.pool}
	t.Cleanup(v.detach)
	v.must("truncate", "--size=2G", v.image)
	v.must("mkfs."+fileSystem, "-q", v.image)
	v.mount(v.image, v.mountPoint)
	return v
}

// run does not use the test's context, which has ended when the volume is removed.
func (v *volume) run(name string, args ...string) (string, error) {
	output, err := exec.Command(name, args...).CombinedOutput() // #nosec G204 -- the test's own commands
	return strings.TrimSpace(string(output)), err
}

func (v *volume) must(name string, args ...string) string {
	v.t.Helper()
	output, err := v.run(name, args...)
	require.NoError(v.t, err, "%s %v: %s", name, args, output)
	return output
}

// mount takes a loop device, which the kernel releases after the unmount.
func (v *volume) mount(image, mountPoint string) {
	v.must("mount", "-o", "loop", image, mountPoint)
	v.mounted = append(v.mounted, mountPoint)
}

// attach mounts the volume with empty caches, as another machine would.
func (v *volume) attach() {
	v.mount(v.poolImage, v.pool)
	v.mount(v.image, v.mountPoint)
}

// detach unmounts what is mounted. The pool is busy until the volume's device has been released.
func (v *volume) detach() {
	for ; len(v.mounted) > 0; v.mounted = v.mounted[:len(v.mounted)-1] {
		require.EventuallyWithT(v.t, func(t *assert.CollectT) {
			output, err := v.run("umount", v.mounted[len(v.mounted)-1])
			require.NoError(t, err, output)
		}, timeout, 20*time.Millisecond)
	}
}

// fail makes the device lose its write cache, and fail all further writes and flushes.
func (v *volume) fail() { machinetest.ShutDown(v.t, v.pool) }

// failWrites shrinks the device to one sector. Flushes still succeed, as they do on a failed device
// that has no write cache. That is when ext4 confirms syncs that it has lost.
func (v *volume) failWrites() {
	fd, err := unix.Open(v.must("findmnt", "--noheadings", "--output=SOURCE", "--mountpoint", v.mountPoint), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	require.NoError(v.t, err)
	defer unix.Close(fd)
	status, err := unix.IoctlLoopGetStatus64(fd)
	require.NoError(v.t, err)
	status.Sizelimit = 512
	require.NoError(v.t, unix.IoctlLoopSetStatus64(fd, status))
}
