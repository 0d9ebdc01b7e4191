//go:build stress && linux

package failover

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/outputtest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// TestStressMoveOnCeph fences a machine that keeps running under load, as docs/tasks/fence.md says,
// and starts a spare on its RBD image. It needs root, loop devices, FUSE, and Debian's packages
// ceph-mon, ceph-osd, qemu-system-common, qemu-block-extra and xfsprogs.
func TestStressMoveOnCeph(t *testing.T) {
	c := startCeph(t)
	for _, fileSystem := range []string{"xfs", "ext4"} {
		t.Run(fileSystem, func(t *testing.T) {
			image, address := "kafka-"+fileSystem, newProxy(t)
			c.run(t, "rbd", "create", "--size=1G", image)
			current := c.attach(t, image)
			c.run(t, "mkfs."+fileSystem, "-q", current.device)
			current.mount(fileSystem)
			output, err := program().Command(t, append([]string{"storage", "init"}, current.storageFlags()...)...).CombinedOutput()
			require.NoError(t, err, "%s", output)

			s := &scene{pair: pair{t: t}, lone: current.startGateway(address), floating: address}
			const direct = "direct"
			_, err = kadm.NewClient(newClient(t, s.bootstrap())).CreateTopic(t.Context(), 1, -1, nil, direct)
			require.NoError(t, err)

			move := fault{"the old machine is fenced, and keeps running", func(s *scene) {
				old := s.lone
				require.NoError(t, produceOn(t, old, direct, timeout))
				c.fence(t, image)
				s.workload.StartProducers()

				current = c.attach(t, image)
				current.mount(fileSystem)
				s.lone = current.startGateway(address)
				require.Error(t, produceOn(t, old, direct, 5*time.Second), "the fenced gateway has acknowledged a record")
				await(t, "the fenced gateway to report its volume", func() bool { return !old.active() })
				address.cut() // as the spare resets the connections of a floating address
			}}
			s.check(move, move)

			s.lone.Terminate()
			output, err = program().Command(t, append([]string{"storage", "verify"}, current.storageFlags()...)...).CombinedOutput()
			require.NoError(t, err, "%s", output)
			current.unmount()
			c.run(t, map[string]string{"xfs": "xfs_repair", "ext4": "e2fsck"}[fileSystem], "-nf", current.device)
		})
	}
}

// produceOn sends a record to a gateway, whichever address that advertises.
func produceOn(t *testing.T, gateway *process, topic string, limit time.Duration) error {
	client := newClient(t, []string{gateway.addr}, kgo.DisableIdempotentWrite(),
		kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, gateway.addr)
		}))
	defer time.AfterFunc(limit, client.Close).Stop() // A context does not fail a record that has been sent.
	return client.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr()
}

// ceph is a cluster on loopback, with one monitor and one OSD. More would not change how it fences.
type ceph struct{ config string }

const cephConfig = `[global]
fsid = %[1]s
mon_host = v1:%[2]s
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
ms_bind_msgr2 = false
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
admin_socket =
run_dir = %[3]s
crash_dir = %[3]s
log_file = %[3]s/$name.log
mon_cluster_log_file = %[3]s/cluster.log
mon_data = %[3]s/mon
mon_data_avail_crit = 1
osd_data = %[3]s/osd
osd_crush_chooseleaf_type = 0
osd_pool_default_size = 1
bluestore_block_size = 4294967296
`

func startCeph(t *testing.T) ceph {
	for _, device := range []string{"/dev/loop-control", "/dev/fuse"} {
		if f, err := os.OpenFile(device, os.O_RDWR, 0); err != nil || f.Close() != nil || os.Geteuid() != 0 { // #nosec G304 -- fixed names
			t.Skip("needs root, loop devices and FUSE")
		}
	}
	for _, name := range []string{"ceph-mon", "ceph-osd", "rbd", "qemu-storage-daemon", "mkfs.xfs", "mkfs.ext4"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("no %s on PATH", name)
		}
	}
	dir, monitor := t.TempDir(), porttest.Address(t)
	clusterID, osdID := uuid.NewString(), uuid.NewString()
	c := ceph{config: filepath.Join(dir, "ceph.conf")}
	require.NoError(t, os.WriteFile(c.config, fmt.Appendf(nil, cephConfig, clusterID, monitor, dir), 0o600))

	c.run(t, "monmaptool", "--create", "--fsid", clusterID, "--addv", "a", "[v1:"+monitor+"]", dir+"/monmap")
	c.run(t, "ceph-mon", "--mkfs", "--id", "a", "--monmap", dir+"/monmap")
	c.start(t, "ceph-mon", "--foreground", "--id", "a", "--public-addr", "v1:"+monitor)

	c.run(t, "ceph", "osd", "new", osdID)
	require.NoError(t, os.Mkdir(dir+"/osd", 0o700))
	c.run(t, "ceph-osd", "--mkfs", "--id", "0", "--osd-uuid", osdID)
	c.start(t, "ceph-osd", "--foreground", "--id", "0")

	c.run(t, "ceph", "osd", "pool", "create", "rbd", "8")
	c.run(t, "rbd", "pool", "init", "rbd")
	return c
}

// command does not use the test's context, which has ended when the machines are removed.
func (c ceph) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...) // #nosec G204 -- the test's own commands
	cmd.Env = append(os.Environ(), "CEPH_CONF="+c.config)
	return cmd
}

// run returns a command's standard output.
func (c ceph) run(t *testing.T, name string, args ...string) string {
	t.Helper()
	var log strings.Builder
	cmd := c.command(name, args...)
	cmd.Stderr = &log
	output, err := cmd.Output()
	require.NoError(t, err, "%s %v: %s%s", name, args, output, &log)
	return strings.TrimSpace(string(output))
}

// start runs a daemon until the test ends.
func (c ceph) start(t *testing.T, name string, args ...string) {
	var log outputtest.Buffer
	cmd := c.command(name, args...)
	cmd.Stderr = &log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if output := log.String(); t.Failed() {
			t.Logf("the end of %s's log:\n%s", name, output[max(0, len(output)-2<<10):])
		}
	})
}

// fence blocklists the client that holds an image's lock.
func (c ceph) fence(t *testing.T, image string) {
	var locks []struct {
		Address string `json:"address"`
	}
	require.NoError(t, json.Unmarshal([]byte(c.run(t, "rbd", "lock", "ls", "--format=json", image)), &locks))
	require.Len(t, locks, 1)
	const tenYears = 315_360_000
	c.run(t, "ceph", "osd", "blocklist", "add", locks[0].Address, strconv.Itoa(tenYears))
}

// machine has its own Ceph client, block device and page cache for an image. QEMU exports the image
// as a file for a loop device, which needs no RBD driver in the kernel.
type machine struct {
	t                  *testing.T
	ceph               ceph
	device, mountPoint string
	mounted            bool
}

func (c ceph) attach(t *testing.T, image string) *machine {
	dir := t.TempDir()
	export := filepath.Join(dir, "image")
	require.NoError(t, os.WriteFile(export, nil, 0o600))
	t.Cleanup(func() { assert.NoError(t, c.command("umount", "--lazy", export).Run()) })
	c.start(t, "qemu-storage-daemon",
		"--blockdev", fmt.Sprintf("driver=rbd,node-name=image,pool=rbd,image=%s,conf=%s,discard=unmap", image, c.config),
		"--export", "type=fuse,id=export,node-name=image,writable=on,mountpoint="+export)
	await(t, "the export of the image", func() bool {
		info, err := os.Stat(export)
		return err == nil && info.Size() > 0
	})
	m := &machine{t: t, ceph: c, mountPoint: filepath.Join(dir, "volume")}
	m.device = c.run(t, "losetup", "--find", "--show", "--direct-io=on", export)
	t.Cleanup(func() { c.run(t, "losetup", "--detach", m.device) })
	t.Cleanup(m.unmount)
	return m
}

func (m *machine) mount(fileSystem string) {
	// The machines share a kernel, which would recognize the second mount of an XFS.
	options := map[string]string{"xfs": "nouuid", "ext4": "defaults"}[fileSystem]
	require.NoError(m.t, os.Mkdir(m.mountPoint, 0o700))
	m.ceph.run(m.t, "mount", "-o", options, m.device, m.mountPoint)
	m.mounted = true
}

func (m *machine) unmount() {
	if m.mounted {
		m.mounted = false
		m.ceph.run(m.t, "umount", m.mountPoint)
	}
}

func (m *machine) storageFlags() []string {
	return []string{"--storage.dir", filepath.Join(m.mountPoint, "data"), "--storage.sync", "--storage.must_exist"}
}

// startGateway also sends new connections to the address to this gateway.
func (m *machine) startGateway(address *proxy) *process {
	flags := append(m.storageFlags(), "--advertise", address.addr(), "--storage.compaction.interval=200ms")
	gateway := startLone(m.t, flags...).lone
	address.setTargets([]string{gateway.addr})
	return gateway
}
