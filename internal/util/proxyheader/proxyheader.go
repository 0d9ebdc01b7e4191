// Package proxyheader reads the headers of the PROXY protocol, versions 1 and 2.
package proxyheader

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/pires/go-proxyproto"
)

// MaxLine is the maximum size of a version 1 header, in bytes. A reader's buffer needs that size.
const MaxLine = 107

// Networks is a set of IP addresses.
type Networks []netip.Prefix

// ParseNetworks parses IP addresses and CIDR networks.
func ParseNetworks(texts []string) (Networks, error) {
	var all Networks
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

// Contains reports whether an address is in the set.
func (n Networks) Contains(addr netip.Addr) bool {
	return slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Contains(addr.WithZone("")) })
}

// Read returns the client's address. It returns nil if there is no header, or if the
// proxy has connected on its own behalf, as it does for a health check.
func Read(in *bufio.Reader) (*net.TCPAddr, error) {
	// The library rejects a version 1 header that arrives in pieces, so wait for the whole line.
	for n := 1; n <= MaxLine; n++ {
		line, err := in.Peek(n)
		if err != nil {
			return nil, err
		}
		if line[0] != proxyproto.SIGV1[0] {
			break
		}
		if line[n-1] == '\n' {
			in = withOneFamily(in, string(line))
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

// withOneFamily returns a reader for the line with which in begins. nginx names the client's address
// family even if the destination has the other one, which the library rejects. Only the client
// matters, so the destination is replaced.
func withOneFamily(in *bufio.Reader, line string) *bufio.Reader {
	const family, destination, count = 1, 3, 6
	fields := strings.Split(line, " ")
	if len(fields) != count || fields[0] != string(proxyproto.SIGV1) || net.ParseIP(fields[destination]) == nil {
		return in
	}
	_, _ = in.Discard(len(line)) // it is buffered
	fields[destination] = "0.0.0.0"
	if fields[family] == "TCP6" {
		fields[destination] = "::"
	}
	return bufio.NewReader(strings.NewReader(strings.Join(fields, " ")))
}

// Starts reports whether b begins with the signature of either version.
func Starts(b []byte) bool {
	return bytes.HasPrefix(b, proxyproto.SIGV1) || bytes.HasPrefix(b, proxyproto.SIGV2)
}
