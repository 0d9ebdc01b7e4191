package main

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// tcpSocket is a line of /proc/net/tcp.
type tcpSocket struct {
	link          string // as a file descriptor in /proc names the socket
	local, remote netip.AddrPort
	listening     bool
}

// socketTable has the TCP sockets of all users.
type socketTable []tcpSocket

// tcpSockets returns this machine's sockets, or none on another system than Linux.
func tcpSockets() socketTable { return readSockets(procfs.DefaultMountPoint) }

// readSockets returns the sockets that the proc file system at a path lists.
func readSockets(path string) (sockets socketTable) {
	const listenState = 0x0A
	proc, err := procfs.NewFS(path)
	if err != nil {
		return nil
	}
	//lint:ignore SA1019 netlink would be faster, but no measurement includes this
	for _, read := range []func() (procfs.NetTCP, error){proc.NetTCP, proc.NetTCP6} {
		lines, _ := read() // a kernel may lack IPv6
		for _, line := range lines {
			sockets = append(sockets, tcpSocket{
				link:      fmt.Sprintf("socket:[%d]", line.Inode),
				local:     socketAddress(line.LocalAddr, line.LocalPort),
				remote:    socketAddress(line.RemAddr, line.RemPort),
				listening: line.St == listenState,
			})
		}
	}
	return sockets
}

func socketAddress(ip net.IP, port uint64) netip.AddrPort {
	address, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(address.Unmap(), uint16(port)) // #nosec G115 -- a port
}

// listeners returns the listening sockets, which are few even where a server has thousands of connections.
func (sockets socketTable) listeners() socketTable {
	return slices.DeleteFunc(slices.Clone(sockets), func(s tcpSocket) bool { return !s.listening })
}

// listenerAt returns a socket that accepts connections to one of the addresses.
func (sockets socketTable) listenerAt(addresses ...netip.AddrPort) (_ tcpSocket, found bool) {
	for _, s := range sockets {
		if slices.ContainsFunc(addresses, s.accepts) {
			return s, true
		}
	}
	return tcpSocket{}, false
}

func (s tcpSocket) accepts(address netip.AddrPort) bool {
	if !s.listening || s.local.Port() != address.Port() {
		return false
	}
	if s.local.Addr().IsUnspecified() {
		return isOwnIP(address.Addr())
	}
	if address.Addr().IsUnspecified() { // Linux connects it to the loopback address
		return s.local.Addr().IsLoopback()
	}
	return s.local.Addr() == address.Addr()
}

// isOwnIP reports whether a connection to an IP address stays on this machine.
func isOwnIP(ip netip.Addr) bool {
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(own, func(address net.Addr) bool {
		network, ok := address.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}

// socketOwners returns a process for each open socket, by its link. Only root sees those of other users.
func socketOwners() map[string]int {
	owners := map[string]int{}
	processes, _ := procfs.AllProcs()
	for _, process := range processes {
		links, _ := process.FileDescriptorTargets()
		for _, link := range links {
			if strings.HasPrefix(link, "socket:") {
				owners[link] = process.PID
			}
		}
	}
	return owners
}
