package client

import (
	"net"
	"slices"
	"strconv"
	"strings"
)

// Addresses returns the distinct entries of Address. A [Client] needs exactly one, because
// Iggy 0.8 has no clusters.
func (c Config) Addresses() []string {
	var addresses []string
	for entry := range strings.SplitSeq(c.Address, ",") {
		if entry = strings.TrimSpace(entry); entry != "" && !slices.Contains(addresses, entry) {
			addresses = append(addresses, entry)
		}
	}
	return addresses
}

// validAddresses reports whether Address has entries, and each is host:port.
func (c Config) validAddresses() bool {
	addresses := c.Addresses()
	return len(addresses) > 0 && !slices.ContainsFunc(addresses, func(address string) bool {
		host, port, err := net.SplitHostPort(address)
		number, notNumber := strconv.ParseUint(port, 10, 16)
		return err != nil || host == "" || notNumber != nil || number == 0
	})
}
