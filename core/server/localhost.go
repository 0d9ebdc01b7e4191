package server

import (
	"context"
	"net"
	"strconv"
	"strings"

	"go.uber.org/zap"
)

// On many systems, localhost is both 127.0.0.1 and ::1. librdkafka picks one of them at random, and kcat
// exits if that one refuses. A listener that clients are likely to call localhost therefore also accepts on ::1.

// isLocalhost reports whether a value of listen is the default address, or names localhost.
func isLocalhost(listen string) bool {
	host, _, _ := net.SplitHostPort(listen)
	return listen == DefaultConfig().Listen || strings.EqualFold(host, "localhost")
}

// openIPv6Loopback gives the listener its second socket, if it should have one. Call it after all listeners are open,
// because one of them may be configured for that address. The configuration does not ask for this socket, so a
// failure to open it is not an error.
func (l *listener) openIPv6Loopback(ctx context.Context) {
	// A proxy that is trusted as 127.0.0.1 would not be trusted as ::1.
	if !l.s.with.ipv6Loopback || len(l.proxies) > 0 || !isLocalhost(l.cfg.Listen) {
		return
	}
	address := net.JoinHostPort("::1", strconv.Itoa(l.ln.Addr().(*net.TCPAddr).Port))
	socket, err := listen(ctx, l.s.with.network, l.cfg.Section+"listen", address)
	if err != nil {
		l.s.log.Debug("not accepting connections on "+address, zap.Error(err))
		return
	}
	l.ipv6 = socket
}
