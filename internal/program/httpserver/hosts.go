package httpserver

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Hosts holds the names under which clients may reach a listener.
type Hosts struct {
	// Listen is its configured address, and Names has more names with commas between them.
	Listen, Names string
}

// Match reports whether a Host header is localhost, a loopback address or one of the names. If the
// listener is not on loopback, all addresses match. Any other name could be a DNS rebinding attack.
func (h Hosts) Match(host string, loopback bool) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.Trim(host, "[]")
	if ip, err := netip.ParseAddr(host); err == nil {
		return !loopback || ip.Unmap().IsLoopback()
	}
	configured, _, _ := net.SplitHostPort(h.Listen)
	names := append(strings.Split(h.Names, ","), "localhost", configured)
	return host != "" && slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(host, strings.TrimSpace(name)) })
}
