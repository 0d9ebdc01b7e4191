package acls

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// host is the parsed host of an ACL. It is compared with client IP addresses,
// so a host name matches nothing.
type host struct {
	text    string
	address netip.Addr   // valid if text is an IP address
	network netip.Prefix // valid if text is a network in CIDR notation
}

func newHost(text string) host {
	h := host{text: text}
	if strings.Contains(text, "/") {
		h.network, _ = parseNetwork(text)
	} else {
		address, _ := netip.ParseAddr(text)
		h.address = address.Unmap() // client addresses are unmapped too
	}
	return h
}

// matches reports whether a client's address equals the host or is in its
// network. text and address are the client's address as a string and parsed.
// The parsed form is needed because Java and Go format IPv6 differently.
func (h host) matches(text string, address netip.Addr) bool {
	return h.text == text ||
		h.address.IsValid() && h.address == address ||
		h.network.IsValid() && h.network.Contains(address)
}

// parseNetwork parses CIDR notation as Kafka does: an IPv4 network may have
// leading zeros, and bits after the prefix are ignored. For invalid input,
// problem is the error message that Kafka's CIDR library gives.
func parseNetwork(text string) (network netip.Prefix, problem string) {
	address, prefixLength, _ := strings.Cut(text, "/")
	if strings.Contains(text, ":") {
		return parseNetwork6(text, address, prefixLength)
	}
	var ip [4]byte
	numbers := strings.Split(address, ".")
	if len(numbers) != len(ip) || !isDigits(prefixLength, 2) { // at most 2 digits
		return netip.Prefix{}, fmt.Sprintf("Could not parse [%s]", text)
	}
	for i, number := range numbers {
		if !isDigits(number, 3) {
			return netip.Prefix{}, fmt.Sprintf("Could not parse [%s]", text)
		}
		n, _ := strconv.Atoi(number)
		if n > 255 {
			return netip.Prefix{}, fmt.Sprintf("Value [%d] not in range [0,255]", n)
		}
		ip[i] = byte(n) // #nosec G115 -- at most 255
	}
	n, _ := strconv.Atoi(prefixLength)
	if n > 32 {
		return netip.Prefix{}, fmt.Sprintf("Value [%d] not in range [0,32]", n)
	}
	return netip.PrefixFrom(netip.AddrFrom4(ip), n), ""
}

func parseNetwork6(text, address, prefixLength string) (network netip.Prefix, problem string) {
	n, err := strconv.Atoi(prefixLength)
	switch {
	case err != nil:
		return netip.Prefix{}, fmt.Sprintf("Could not parse [%s] - invalid prefix length", text)
	case n < 0 || n > 128:
		return netip.Prefix{}, fmt.Sprintf("Could not parse [%s] - prefix length must be between 0 and 128", text)
	}
	ip, err := netip.ParseAddr(address)
	switch {
	case err != nil || ip.Zone() != "":
		return netip.Prefix{}, fmt.Sprintf("Could not parse [%s]", address)
	case !ip.Is6() || ip.Is4In6():
		return netip.Prefix{}, fmt.Sprintf("Could not parse [%s] - not an IPv6 address", address)
	}
	return netip.PrefixFrom(ip, n), ""
}

// isDigits reports whether s consists of 1 to maxLen decimal digits.
func isDigits(s string, maxLen int) bool {
	return s != "" && len(s) <= maxLen && strings.Trim(s, "0123456789") == ""
}
