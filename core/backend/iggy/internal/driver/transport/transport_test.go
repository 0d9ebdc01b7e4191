//go:build unix

package transport

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// With Nagle's algorithm, the last part of a request waits 40 ms for the server's delayed
// acknowledgement of the part before.
func TestTLSHasNoDelay(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	trusted := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "example.com"}
	trusted.RootCAs.AddCert(server.Certificate())
	c, err := Dialer{address: server.Listener.Addr().String(), tls: trusted}.Dial(t.Context())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	require.True(t, noDelay(t, c.(conn).socket))
}

func noDelay(t *testing.T, conn net.Conn) bool {
	t.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	var value int
	require.NoError(t, raw.Control(func(fd uintptr) {
		value, err = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_NODELAY)
	}))
	require.NoError(t, err)
	return value != 0
}
