package main

import (
	"net"
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestServerIsFoundOnlyAtItsOwnAddress(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	_, port, err := net.SplitHostPort(listener.Addr().String())
	require.NoError(t, err)

	for _, host := range []string{"127.0.0.1", "localhost", "0.0.0.0", ""} {
		server := &target{addr: net.JoinHostPort(host, port)}
		server.find()
		require.True(t, server.local, host)
		require.Equal(t, os.Getpid(), server.pid, host)
	}

	other := &target{addr: net.JoinHostPort("127.0.0.2", port)}
	other.find()
	require.False(t, other.local)
	require.Zero(t, other.pid)
}

func TestListenerOnAllAddressesIsNotARemoteServer(t *testing.T) {
	sockets := socketTable{{local: netip.MustParseAddrPort("[::]:9092"), listening: true}}
	for address, want := range map[string]bool{
		"127.0.0.1:9092":    true,
		"[::1]:9092":        true,
		"127.0.0.1:9093":    false,
		"198.51.100.7:9092": false,
	} {
		_, found := sockets.listenerAt(netip.MustParseAddrPort(address))
		require.Equal(t, want, found, address)
	}
}

// These lines are from a little-endian machine. Java's listener on 127.0.0.1 is an IPv6 socket, as in the last line.
const socketLines = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:2384 0200007F:C350 01 00000000:00000000 00:00000000 00000000     0        0 11 1
   1: 0000000000000000FFFF00000100007F:4A94 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000  1000        0 12 1
`

func TestSocketsOfBothFamiliesAreParsed(t *testing.T) {
	require.Equal(t, socketTable{
		{link: "socket:[11]", local: netip.MustParseAddrPort("127.0.0.1:9092"), remote: netip.MustParseAddrPort("127.0.0.2:50000")},
		{link: "socket:[12]", local: netip.MustParseAddrPort("127.0.0.1:19092"), remote: netip.MustParseAddrPort("[::]:0"), listening: true},
	}, parseSockets(socketLines))
}

func FuzzParseSockets(f *testing.F) {
	f.Add(socketLines)
	f.Fuzz(func(t *testing.T, text string) {
		for _, socket := range parseSockets(text) {
			require.True(t, socket.local.IsValid())
		}
	})
}
