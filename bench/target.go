package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/app/cli"
)

// target is one server under load.
type target struct {
	name    string // "A" or "B"
	addr    string
	shown   string // addr as it was given
	access  access
	start   string // command that starts it, for the measurement startup
	pid     int    // 0 when its process is not found on this machine
	iggyPID int    // of the Iggy server behind a gateway; 0 if there is none on this machine
	data    string // directory with its records; "": unknown
	metrics string // URL from which the requests to Iggy are counted; "": none
}

// port returns the target's TCP port, or 0.
func (t *target) port() int {
	_, port, _ := net.SplitHostPort(t.addr)
	n, _ := strconv.Atoi(port)
	return n
}

// find looks in Linux's /proc for the process that listens on the target's port, and for an Iggy server
// that this process is connected to. On other systems, nothing about the processes is measured.
func (t *target) find() {
	if t.port() == 0 {
		return
	}
	sockets, owners := tcpSockets(), socketOwners()
	listeners := map[int]int{} // process by port
	for _, s := range sockets {
		if s.listening && owners[s.link] != 0 {
			listeners[s.localPort] = owners[s.link]
		}
	}
	t.pid, t.iggyPID = listeners[t.port()], 0
	for _, s := range sockets {
		if peer := listeners[s.remotePort]; t.pid != 0 && owners[s.link] == t.pid && peer != t.pid && isIggyProcess(peer) {
			t.iggyPID = peer
		}
	}
}

func isIggyProcess(pid int) bool {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return strings.HasPrefix(string(name), "iggy")
}

// tcpSocket is a line of /proc/net/tcp.
type tcpSocket struct {
	link                  string // as a file descriptor in /proc names the socket
	localPort, remotePort int
	listening             bool
}

func tcpSockets() (sockets []tcpSocket) {
	port := func(address string) int {
		_, hex, _ := strings.Cut(address, ":")
		n, _ := strconv.ParseUint(hex, 16, 16)
		return int(n)
	}
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(file)
		for line := range strings.Lines(string(table)) {
			if col := strings.Fields(line); len(col) > 9 {
				sockets = append(sockets, tcpSocket{"socket:[" + col[9] + "]", port(col[1]), port(col[2]), col[3] == "0A"})
			}
		}
	}
	return sockets
}

// socketOwners returns a process for each open socket, by its link.
func socketOwners() map[string]int {
	owners := map[string]int{}
	fds, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, fd := range fds {
		if link, err := os.Readlink(fd); err == nil && strings.HasPrefix(link, "socket:") {
			owners[link], _ = strconv.Atoi(strings.Split(fd, "/")[2])
		}
	}
	return owners
}

// resident returns the server's resident memory in bytes.
func (t *target) resident() int64 { return t.memory("VmRSS:") }

// residentFiles returns the part of it that the kernel can read again from files. For a gateway, those are
// the pages of its binary.
func (t *target) residentFiles() int64 { return t.memory("RssFile:") }

func (t *target) memory(field string) int64 {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", t.pid))
	if err != nil {
		return 0
	}
	for _, line := range strings.Split(string(raw), "\n") {
		if kb, ok := strings.CutPrefix(line, field); ok {
			n, _ := strconv.ParseInt(strings.Fields(kb)[0], 10, 64)
			return n << 10
		}
	}
	return 0
}

// newTarget reads an address: host:port of a Kafka server, with its protocol before
// it as in sasl_ssl://host:port.
func newTarget(name, addr, start string, login cli.Connection) (*target, error) {
	t := &target{name: name, addr: addr, shown: addr, start: start}
	var err error
	t.addr, t.access, err = newAccess(addr, login)
	return t, err
}
