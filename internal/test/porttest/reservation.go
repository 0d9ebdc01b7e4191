package porttest

import (
	"net"

	"github.com/iggykafka/gateway/internal/util/network"
)

// Reservation is an address at which a server can listen again after a restart.
type Reservation interface {
	// String returns host:port.
	String() string
	Listen() (net.Listener, error)
	Release()
}

// String returns p.Address.
func (p *Port) String() string { return p.Address }

// ReserveOn reserves a port of a simulated network, which must not hand out a port twice.
// With a nil network it is Reserve.
func ReserveOn(n network.Network) (Reservation, error) {
	if n == nil {
		return Reserve()
	}
	l, err := n.Listen(":0")
	if err != nil {
		return nil, err
	}
	return simulated{n, l.Addr().String()}, l.Close()
}

type simulated struct {
	network network.Network
	address string
}

func (s simulated) String() string                { return s.address }
func (s simulated) Listen() (net.Listener, error) { return s.network.Listen(s.address) }
func (s simulated) Release()                      {}
