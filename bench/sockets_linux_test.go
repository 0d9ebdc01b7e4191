package main

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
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
		require.Positive(t, server.resident())
		require.Positive(t, server.residentFiles())
	}

	other := &target{addr: net.JoinHostPort("127.0.0.2", port)}
	other.find()
	require.False(t, other.local)
	require.Zero(t, other.pid)
	require.Zero(t, other.resident())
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

// Java's listener on 127.0.0.1 is an IPv6 socket.
func TestSocketsOfBothFamiliesAreRead(t *testing.T) {
	proc := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(proc, "net"), 0o700))
	for file, line := range map[string]string{
		"tcp":  "0: 0100007F:2384 0200007F:C350 01 00000000:00000000 00:00000000 00000000 0 0 11 1",
		"tcp6": "1: 0000000000000000FFFF00000100007F:4A94 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000 1000 0 12 1",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(proc, "net", file), []byte("heading\n"+line+"\n"), 0o600))
	}
	require.Equal(t, socketTable{
		{link: "socket:[11]", local: netip.MustParseAddrPort("127.0.0.1:9092"), remote: netip.MustParseAddrPort("127.0.0.2:50000")},
		{link: "socket:[12]", local: netip.MustParseAddrPort("127.0.0.1:19092"), remote: netip.MustParseAddrPort("[::]:0"), listening: true},
	}, readSockets(proc))
}
