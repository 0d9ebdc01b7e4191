package main

import (
	"encoding/binary"
	"encoding/hex"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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
func tcpSockets() (sockets socketTable) {
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, _ := os.ReadFile(file)
		sockets = append(sockets, parseSockets(string(text))...)
	}
	return sockets
}

func parseSockets(text string) (sockets socketTable) {
	const listenState = "0A"
	for line := range strings.Lines(text) {
		columns := strings.Fields(line)
		if len(columns) < 10 {
			continue
		}
		socket := tcpSocket{
			link:      "socket:[" + columns[9] + "]",
			local:     parseSocketAddress(columns[1]),
			remote:    parseSocketAddress(columns[2]),
			listening: columns[3] == listenState,
		}
		if socket.local.IsValid() { // the heading has no address
			sockets = append(sockets, socket)
		}
	}
	return sockets
}

// parseSocketAddress reads an address such as 0100007F:2384, or returns an invalid one.
// The kernel prints each four bytes of the IP address as a number in the machine's byte order.
func parseSocketAddress(text string) netip.AddrPort {
	hexIP, hexPort, _ := strings.Cut(text, ":")
	words, ipErr := hex.DecodeString(hexIP)
	port, portErr := strconv.ParseUint(hexPort, 16, 16)
	if ipErr != nil || portErr != nil || len(words)%4 != 0 {
		return netip.AddrPort{}
	}
	var bytes []byte
	for word := range slices.Chunk(words, 4) {
		bytes = binary.NativeEndian.AppendUint32(bytes, binary.BigEndian.Uint32(word))
	}
	ip, _ := netip.AddrFromSlice(bytes)
	return netip.AddrPortFrom(ip.Unmap(), uint16(port))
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
	fds, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, fd := range fds {
		if link, err := os.Readlink(fd); err == nil && strings.HasPrefix(link, "socket:") {
			owners[link], _ = strconv.Atoi(strings.Split(fd, "/")[2])
		}
	}
	return owners
}
