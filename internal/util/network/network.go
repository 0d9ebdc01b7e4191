// Package network dials and listens. It lets a simulation replace the operating system's TCP, repeats
// refused connections, and recognizes local hosts.
package network

import (
	"context"
	"net"
	"net/http"
	"net/netip"
)

// Network opens TCP connections. A nil Network is the operating system's. Addresses are
// *net.TCPAddr, and a failure to connect is a *net.OpError.
type Network interface {
	Dial(ctx context.Context, address string) (net.Conn, error)
	Listen(address string) (net.Listener, error)
}

type contextKey struct{}

// With returns a context that carries n, for commands, which have no injected dependencies.
func With(ctx context.Context, n Network) context.Context {
	return context.WithValue(ctx, contextKey{}, n)
}

// From returns the Network of a context, or nil.
func From(ctx context.Context) Network {
	n, _ := ctx.Value(contextKey{}).(Network)
	return n
}

// Dial connects through n, or through system if n is nil. Only ctx limits the wait.
func Dial(ctx context.Context, n Network, system *net.Dialer, address string) (net.Conn, error) {
	if n != nil {
		return n.Dial(ctx, address)
	}
	return system.DialContext(ctx, "tcp", address)
}

// Listen listens on n, or through system if n is nil.
func Listen(ctx context.Context, n Network, system *net.ListenConfig, address string) (net.Listener, error) {
	if n != nil {
		return n.Listen(address)
	}
	return system.Listen(ctx, "tcp", address)
}

// Interceptor is a Network that also sees the calls between gateways, which its connections encrypt.
type Interceptor interface {
	RoundTrip(next http.RoundTripper, r *http.Request) (*http.Response, error)
}

// RoundTrip sends a request through next, by way of n if that is an Interceptor.
func RoundTrip(n Network, next http.RoundTripper, r *http.Request) (*http.Response, error) {
	if i, ok := n.(Interceptor); ok {
		return i.RoundTrip(next, r)
	}
	return next.RoundTrip(r)
}

// Loopback reports whether a host is localhost or a loopback address.
func Loopback(host string) bool {
	ip, _ := netip.ParseAddr(host) // the zero address is not a loopback address
	return host == "localhost" || ip.IsLoopback()
}

// Wildcard reports whether the host of a listener's address means all interfaces: it is empty, 0.0.0.0 or ::.
func Wildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
