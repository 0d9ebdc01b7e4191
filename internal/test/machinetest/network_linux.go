package machinetest

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// insideVariable is set in the process that has the namespaces.
const insideVariable = "KAFKA_GATEWAY_TEST_MACHINES"

// Network connects the machines with each other, and with the test.
type Network struct {
	t      testing.TB
	prefix netip.Prefix
}

// Run calls test with a new network, whose last address but one is the test's own. It does so in a second process, which
// repeats the calling test or benchmark in new namespaces. So install what the test needs first: that process can download nothing.
func Run(t testing.TB, prefix string, test func(*Network)) {
	t.Helper()
	if os.Getenv(insideVariable) == "" {
		repeatInNamespaces(t)
		return
	}
	n := &Network{t: t, prefix: netip.MustParsePrefix(prefix)}
	own := n.prefix.Addr().As4()
	own[3] = 254
	// Each program has a copy of these mounts. Unless they are shared, it would keep another machine's failed disk mounted.
	n.shell(`mount --make-rshared /
		mount -t tmpfs run /run
		mkdir /run/etc /run/work
		mount -t overlay etc -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work /etc
		echo 127.0.0.1 localhost >/etc/hosts
		ip link set lo up
		ip link add switch up type bridge
		ip address add "$1" dev switch`, n.withBits(netip.AddrFrom4(own)))
	test(n)
}

func repeatInNamespaces(t testing.TB) {
	t.Helper()
	for _, program := range []string{"unshare", "ip", "bridge", "mkfs.ext4", "losetup"} {
		if _, err := exec.LookPath(program); err != nil || os.Geteuid() != 0 {
			t.Skipf("needs root and %s", program)
		}
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip("needs loop devices")
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	selection := []string{"-test.run=" + only, "-test.bench="}
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		selection = []string{"-test.run=^$", "-test.bench=" + flag.Lookup("test.bench").Value.String()}
	}
	namespaces := []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
	inherited := []string{"-test.v", "-test.timeout=" + flag.Lookup("test.timeout").Value.String()}
	cmd := exec.Command("unshare", slices.Concat(namespaces, os.Args[:1], inherited, selection)...) // #nosec G204 G702 -- this test
	cmd.Env = append(os.Environ(), insideVariable+"=1")
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Run())
}

// Add connects a new machine. Its first name is that of its namespace, and all resolve to its address.
func (n *Network) Add(address string, names ...string) *Machine {
	n.t.Helper()
	m := &Machine{Name: names[0], Address: address, network: n, Disk: newDisk(n.t)}
	m.port = fmt.Sprint("port", netip.MustParseAddr(address).As4()[3])
	n.shell(`ip netns add "$1"
		ip link add "$2" master switch up type veth peer name eth0 netns "$1"
		ip -n "$1" link set lo up
		ip -n "$1" link set eth0 up
		ip -n "$1" address add "$3" dev eth0
		echo "$4" >>/etc/hosts`, m.Name, m.port, n.withBits(netip.MustParseAddr(address)), address+" "+strings.Join(names, " "))
	return m
}

func (n *Network) withBits(address netip.Addr) string {
	return netip.PrefixFrom(address, n.prefix.Bits()).String()
}

func (n *Network) shell(script string, args ...string) {
	n.t.Helper()
	shell(n.t, script, args...)
}

// shell does not use the test's context, which has ended when a cleanup runs.
func shell(t testing.TB, script string, args ...string) {
	t.Helper()
	output, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput() // #nosec G204 -- the test's own commands
	require.NoError(t, err, "%s: %s", script, output)
}
