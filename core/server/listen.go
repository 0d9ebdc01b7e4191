package server

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/oserr"
)

// listen opens a listening socket. Its errors suggest a fix; key is the
// configuration key of addr.
func listen(ctx context.Context, on network.Network, key, addr string) (net.Listener, error) {
	cfg := net.ListenConfig{KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: time.Minute, Interval: 15 * time.Second, Count: 4,
	}}
	// Kafka clients do not use multipath TCP, and its sockets cost more.
	cfg.SetMultipathTCP(false)
	ln, err := network.Listen(ctx, on, &cfg, addr)
	switch {
	case err == nil:
		return ln, nil
	case oserr.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("%s: %s is in use, maybe by another gateway or by a Kafka broker: "+
			"stop that, or set %[1]s to another port (0 picks a free one): %[3]w", key, addr, err)
	case oserr.Is(err, syscall.EACCES):
		return nil, fmt.Errorf("%s: no permission to listen on %s: set %[1]s to %[3]s: %[4]w", key, addr, oserr.PermittedPort(runtime.GOOS), err)
	case oserr.Is(err, syscall.EADDRNOTAVAIL):
		return nil, fmt.Errorf("%s: this machine does not have the address of %s: "+
			"set %[1]s to a local address, or to 0.0.0.0 for all interfaces (then also set advertise): %[3]w", key, addr, err)
	}
	return nil, fmt.Errorf("%s: %w", key, err)
}

// advertised returns the address for clients: the configured one, with missing
// parts taken from the bound address.
func advertised(config string, got *net.TCPAddr) (host string, port int32) {
	host, port = got.IP.String(), int32(got.Port) // #nosec G115 -- a port
	if h, p, err := parseAdvertise(config); config != "" && err == nil {
		host = h
		if p != 0 {
			port = int32(p) // #nosec G115 -- a port
		}
	}
	return host, port
}

// kafkaHost formats a peer's address as Kafka does: a slash and the IP address,
// with IPv6 unabbreviated.
func kafkaHost(addr net.Addr) string {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return "/" + addr.String()
	}
	ip, _ := netip.AddrFromSlice(tcp.IP)
	if ip = ip.Unmap(); ip.Is4() {
		return "/" + ip.String()
	}
	groups := make([]string, 8)
	for i, b := 0, ip.As16(); i < len(groups); i++ {
		groups[i] = fmt.Sprintf("%x", int(b[2*i])<<8|int(b[2*i+1]))
	}
	return "/" + strings.Join(groups, ":")
}
