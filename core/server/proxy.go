package server

import (
	"bufio"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/util/proxyheader"
)

// proxyHeaderTimeout is how long a PROXY header may take, from its first byte.
const proxyHeaderTimeout = 5 * time.Second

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
	Trusted []string `config:"trusted"`
}

// ListenerProxyProtocolConfig is the section "proxy_protocol" of one listener.
type ListenerProxyProtocolConfig struct {
	// Trusted lists the IP addresses and CIDR networks of proxies that may send a PROXY
	// protocol header to this listener (default "": use proxy_protocol.trusted).
	Trusted []string `config:"trusted"`
}

// identify finds the client of a connection from a trusted proxy, and then applies the limits
// of the client's address. Without a header, the peer itself is the client.
func (c *conn) identify() error {
	in := bufio.NewReaderSize(readerFunc(c.socket.fromConn), proxyheader.MaxLine)
	c.socket.readBy = c.opened.Add(c.s.cfg.FirstRequestTimeout)
	if _, err := in.Peek(1); err != nil {
		return timeout(err, errFirstRequestTimeout)
	}
	if by := time.Now().Add(proxyHeaderTimeout); by.Before(c.socket.readBy) {
		c.socket.readBy = by
	}
	client, err := proxyheader.Read(in)
	if err != nil {
		return fmt.Errorf("%w: %w", errProxyHeader, err)
	}
	c.socket.client = client
	c.socket.unread, _ = in.Peek(in.Buffered())
	c.setCallerAddress()

	exact, counted := remote(&c.socket)
	err = c.s.takeRate(exact, counted)
	if err == nil {
		var evicted *conn
		c.s.mu.Lock()
		evicted, err = c.s.connSlots.identify(c, counted)
		c.s.mu.Unlock()
		if evicted != nil {
			evicted.displace()
		}
	}
	if err != nil {
		c.listener.reportRefusal(c.socket.RemoteAddr(), err)
	}
	return err
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
