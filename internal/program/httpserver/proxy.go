package httpserver

import (
	"bufio"
	"net"
	"net/netip"
	"sync"

	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/util/proxyheader"
)

// TrustedProxies returns the proxies of all Kafka listeners.
func TrustedProxies(c server.Config) proxyheader.Networks {
	trusted, _ := proxyheader.ParseNetworks(c.ProxyProtocol.Trusted) // Validate reports the errors
	for _, l := range c.Listeners {
		own, _ := proxyheader.ParseNetworks(l.ProxyProtocol.Trusted)
		trusted = append(trusted, own...)
	}
	return trusted
}

// skipProxyHeaders skips the PROXY header of a trusted proxy, because some load balancers send one
// with every health check. It ignores the address in the header: these hosts are trusted to name
// Kafka clients, not users of HTTP.
func skipProxyHeaders(ln net.Listener, trusted proxyheader.Networks) net.Listener {
	if len(trusted) == 0 {
		return ln
	}
	return proxiedListener{ln, trusted}
}

type proxiedListener struct {
	net.Listener
	trusted proxyheader.Networks
}

func (l proxiedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if peer, err := netip.ParseAddrPort(conn.RemoteAddr().String()); err != nil || !l.trusted.Contains(peer.Addr().Unmap()) {
		return conn, nil
	}
	in := bufio.NewReaderSize(conn, proxyheader.MaxLine)
	return &proxiedConn{conn, in, sync.OnceValues(func() (*net.TCPAddr, error) { return proxyheader.Read(in) })}, nil
}

// proxiedConn reads the header with its first Read, so the server's timeouts apply to it.
type proxiedConn struct {
	net.Conn
	in     *bufio.Reader
	header func() (*net.TCPAddr, error)
}

func (c *proxiedConn) Read(p []byte) (int, error) {
	if _, err := c.header(); err != nil {
		return 0, err
	}
	return c.in.Read(p)
}
