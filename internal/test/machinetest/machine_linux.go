package machinetest

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/iggykafka/gateway/internal/test/processtest"
)

// Machine is a host on a Network.
type Machine struct {
	Name, Address string
	Disk          *Disk

	network *Network
	port    string // of the bridge
}

// Install copies files into a directory of the machine's /etc.
func (m *Machine) Install(directory string, files ...string) {
	m.network.t.Helper()
	own := filepath.Join("/etc/netns", m.Name, directory) // ip netns exec mounts it
	m.network.shell(`mkdir -p "/etc/$1" "$2"; target=$2; shift 2; install -m 600 "$@" "$target"`, append([]string{directory, own}, files...)...)
}

// Start starts a program on the machine, in its disk's directory and with only the given variables. It does not wait.
func (m *Machine) Start(variables []string, program ...string) *processtest.Process {
	m.network.t.Helper()
	onMachine := []string{"netns", "exec", m.Name, "env", "-i", "--chdir=" + m.Disk.Path, "PATH=" + os.Getenv("PATH")}
	return processtest.Program("ip").Start(m.network.t, slices.Concat(onMachine, variables, program)...)
}

// Unplug drops all packets from and to the machine, until Plug.
func (m *Machine) Unplug() { m.network.shell(`ip link set "$1" nomaster`, m.port) }

// Isolate drops the packets between this machine and the other isolated ones, until Plug.
func (m *Machine) Isolate() { m.network.shell(`bridge link set dev "$1" isolated on`, m.port) }

// Plug connects the machine with all others again.
func (m *Machine) Plug() {
	m.network.shell(`ip link set "$1" master switch; bridge link set dev "$1" isolated off`, m.port)
}
