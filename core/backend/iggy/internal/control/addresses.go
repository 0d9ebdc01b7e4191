package control

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
)

// checkAddresses returns an error if m advertises an address of another member, because clients could then not reach
// that member's partitions. If the other member is known to run, the error is final. Otherwise m may be its
// replacement, and gets the retriable ErrAddressBusy until the other member is removed.
func (c *Controller) checkAddresses(m protocol.Member) error {
	for _, other := range protocol.ReadMembers(c.Journal) {
		if other.Node == m.Node || !other.Announced {
			continue
		}
		taken := addresses(other)
		for _, address := range addresses(m) {
			if !slices.Contains(taken, address) {
				continue
			}
			if !c.outlives(other, m) {
				return fmt.Errorf("%w: gateway %d at %s", protocol.ErrAddressBusy, other.Node, address)
			}
			key := "advertise"
			if address == m.Address {
				key = "scale_out.advertise"
			}
			return fmt.Errorf("%s: gateway %d already advertises %s; give each active gateway its own address", key, other.Node, address)
		}
	}
	return nil
}

// addresses returns where clients and other gateways connect to a member.
func addresses(m protocol.Member) (all []string) {
	for _, e := range m.Endpoints {
		all = append(all, net.JoinHostPort(strings.ToLower(strings.TrimSuffix(e.Host, ".")), strconv.Itoa(int(e.Port))))
	}
	return append(all, m.Address)
}
