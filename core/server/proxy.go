package server

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pires/go-proxyproto"
)

const (
	// proxyHeaderTimeout is how long a PROXY header may take, from its first byte.
	proxyHeaderTimeout = 5 * time.Second
	// maxProxyLine is the maximum size of a version 1 header, in bytes.
	maxProxyLine = 107
)

var (
	errProxyHeader    = errors.New("invalid PROXY protocol header")
	errUntrustedProxy = fmt.Errorf("%w: its sender is not in proxy_protocol.trusted", errProxyHeader)
)

// ProxyProtocolConfig is the section "proxy_protocol".
type ProxyProtocolConfig struct {
	// Trusted lists the IP addresses and CIDR networks of proxies that may start a
	// connection with a PROXY protocol header, version 1 or 2 (default "": none). ACLs,
	// connection limits and the audit log then use the client address in the header, so
	// these hosts can claim any address. It applies to every Kafka listener without a
	// list of its own.
	Trusted []string `koanf:"trusted"`
}

// ListenerProxyProtocolConfig is the section "proxy_protocol" of one listener.
type ListenerProxyProtocolConfig struct {
	// Trusted lists the IP addresses and CIDR networks of proxies that may send a PROXY
	// protocol header to this listener (default "": use proxy_protocol.trusted).
	Trusted []string `koanf:"trusted"`
}

// networks is a set of IP addresses.
type networks []netip.Prefix

// parseNetworks parses IP addresses and CIDR networks.
func parseNetworks(texts []string) (networks, error) {
	var all networks
	for _, text := range texts {
		network, err := netip.ParsePrefix(text)
		if addr, addrErr := netip.ParseAddr(text); addrErr == nil && addr.Zone() == "" {
			network, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("%q is not an IP address or a CIDR network, such as 10.0.0.0/24", text)
		}
		if addr := network.Masked().Addr(); addr.Is4In6() { // peers are compared as IPv4
			network = netip.PrefixFrom(addr.Unmap(), network.Bits()-96)
		}
		all = append(all, network)
	}
	return all, nil
}

func (n networks) contains(addr netip.Addr) bool {
	return slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Contains(addr.WithZone("")) })
}

// identify finds the client of a connection from a trusted proxy, and then applies the limits
// of the client's address. Without a header, the peer itself is the client.
func (c *conn) identify() error {
	in := bufio.NewReaderSize(readerFunc(c.socket.fromConn), maxProxyLine)
	c.socket.readBy = c.opened.Add(c.s.cfg.FirstRequestTimeout)
	if _, err := in.Peek(1); err != nil {
		return timeout(err, errFirstRequestTimeout)
	}
	if by := time.Now().Add(proxyHeaderTimeout); by.Before(c.socket.readBy) {
		c.socket.readBy = by
	}
	client, err := readProxyHeader(in)
	if err != nil {
		return fmt.Errorf("%w: %w", errProxyHeader, err)
	}
	c.socket.client = client
	c.socket.unread, _ = in.Peek(in.Buffered())
	c.setCallerAddress()

	exact, counted := remote(&c.socket)
	err = c.s.takeRate(exact, counted)
	if err == nil {
		c.s.mu.Lock()
		err = c.s.places.identify(c, counted)
		c.s.mu.Unlock()
	}
	if err != nil {
		c.listener.reportRefusal(c.socket.RemoteAddr(), err)
	}
	return err
}

// readProxyHeader returns the client's address. It returns nil if there is no header, or if the
// proxy has connected on its own behalf, as it does for a health check.
func readProxyHeader(in *bufio.Reader) (*net.TCPAddr, error) {
	// The library rejects a version 1 header that arrives in pieces, so wait for the whole line.
	for n := 1; n <= maxProxyLine; n++ {
		line, err := in.Peek(n)
		if err != nil {
			return nil, err
		}
		if line[0] != proxyproto.SIGV1[0] || line[n-1] == '\n' {
			break
		}
	}
	header, err := proxyproto.Read(in)
	switch {
	case errors.Is(err, proxyproto.ErrNoProxyProtocol):
		return nil, nil
	case err != nil:
		return nil, err
	case header.Command.IsLocal():
		return nil, nil
	}
	client, _, ok := header.TCPAddrs()
	if !ok {
		return nil, errors.New("it does not describe a TCP connection")
	}
	return client, nil
}

// startsWithProxyHeader reports whether b begins with the signature of either version.
func startsWithProxyHeader(b []byte) bool {
	return bytes.HasPrefix(b, proxyproto.SIGV1) || bytes.HasPrefix(b, proxyproto.SIGV2)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
