package control

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
)

// checkAddresses refuses to announce a member at an address of another one, whose partitions
// clients could then not reach. If the other one may have died, the member waits for its lease.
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
