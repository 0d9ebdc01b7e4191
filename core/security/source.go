package security

import "net/netip"

// SourceOf returns the source address under which per-address limits count addr. For IPv4,
// including IPv4-mapped IPv6, that is the IPv4 address itself. For IPv6 it is the first address of
// the /64 network, because a client that has one address usually controls the whole network.
func SourceOf(addr netip.Addr) netip.Addr {
	addr = addr.Unmap().WithZone("")
	if !addr.Is6() {
		return addr
	}
	network, err := addr.Prefix(64)
	if err != nil { // cannot happen for an IPv6 address
		return addr
	}
	return network.Addr()
}

// Source is like [SourceOf] for an address in text form. It returns the zero Addr if host is not an
// IP address, so all such hosts count as one source.
func Source(host string) netip.Addr {
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return netip.Addr{}
	}
	return SourceOf(addr)
}
