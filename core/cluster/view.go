package cluster

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
)

// This file tells handlers which brokers there are and which of them leads a partition. Without
// [backend.Gateways], the gateway is the only broker and leads everything.

// GatewaysOf returns the capability of b, or nil. b may be any value that [backend.As] accepts.
func GatewaysOf(b any) backend.Gateways {
	gateways, _ := backend.As[backend.Gateways](b)
	return gateways
}

// IsController reports whether this gateway hosts the group and transaction coordinators. It does
// if gateways is nil.
func IsController(gateways backend.Gateways) bool {
	if gateways == nil {
		return true
	}
	m := gateways.Membership()
	return m.Controller == m.Self
}

// IsBroker reports whether a node ID is that of this gateway or of another live one.
// gateways may be nil.
func IsBroker(gateways backend.Gateways, self, id int32) bool {
	if id == self || gateways == nil {
		return id == self
	}
	_, live := gateways.Membership().Gateway(id)
	return live
}

// MaxRack is the length in bytes of the longest rack.
const MaxRack = 255

// Broker is a gateway with the address of one of its listeners.
type Broker struct {
	ID   int32
	Host string
	Port int32
	Rack string
}

// NullableRack returns the rack as responses have it.
func (b Broker) NullableRack() *string {
	if b.Rack == "" {
		return nil
	}
	return new(b.Rack)
}

// View is a snapshot of the cluster for the clients of one listener.
type View struct {
	// Brokers are the gateways that have the listener, sorted by ID. It is never empty.
	Brokers []Broker
	// Controller may be backend.NoGateway, or a gateway that lacks the listener.
	Controller int32

	membership backend.Membership
}

// Snapshot returns the cluster as the gateway self shows it on a listener. gateways may be nil.
func Snapshot(gateways backend.Gateways, self *settings.Node, at handler.Listener) View {
	c := View{Controller: self.ID}
	if gateways != nil {
		c.membership = gateways.Membership()
		c.Controller = c.membership.Controller
	}
	c.Brokers = make([]Broker, 0, max(len(c.membership.Gateways), 1))
	for _, g := range c.membership.Gateways {
		if b, ok := brokerOf(g, at.Name); ok {
			c.Brokers = append(c.Brokers, b)
		}
	}
	// A gateway accepts clients before it is announced, and they need a broker to ask again.
	if len(c.Brokers) == 0 {
		c.Brokers = append(c.Brokers, Broker{self.ID, at.Host, at.Port, self.Rack})
	}
	return c
}

func brokerOf(g backend.Gateway, listener string) (Broker, bool) {
	e, ok := g.Endpoint(listener)
	return Broker{g.ID, e.Host, e.Port, g.Rack}, ok
}

// Absent returns the registered gateways that are not brokers at the moment. One that lacked the
// listener has no address.
func (c View) Absent(listener string) (absent []Broker) {
	for _, g := range c.membership.Absent {
		if _, listed := c.Broker(g.ID); !listed {
			b, _ := brokerOf(g, listener)
			absent = append(absent, b)
		}
	}
	return absent
}

// Broker returns the gateway with a node ID, if the clients can reach it.
func (c View) Broker(id int32) (Broker, bool) {
	i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == id })
	if i < 0 {
		return Broker{}, false
	}
	return c.Brokers[i], true
}

// AdminTarget returns the controller ID for Metadata and DescribeCluster. Clients send admin
// requests there. Every gateway forwards them, so any broker can stand in for a controller
// that lacks the listener.
func (c View) AdminTarget() int32 {
	if _, reachable := c.Broker(c.Controller); reachable || c.Controller == backend.NoGateway {
		return c.Controller
	}
	return c.Brokers[0].ID
}

// Placement is what clients are told about a partition.
type Placement struct {
	// Code is 0, LEADER_NOT_AVAILABLE or LISTENER_NOT_FOUND. With an error, Leader is −1.
	Code          int16
	Leader, Epoch int32
	// Replicas are all in sync.
	Replicas, Offline []int32
}

// Place describes a partition. The backend replicates it, so its leader stands for all of
// its copies, and without a leader it has no replicas.
func (c View) Place(leader backend.Leader, copies int) Placement {
	p := Placement{Leader: backend.NoGateway, Epoch: leader.Epoch, Replicas: []int32{}, Offline: []int32{}}
	if _, reachable := c.Broker(leader.ID); reachable {
		p.Leader = leader.ID
	} else if _, live := c.membership.Gateway(leader.ID); live {
		p.Code, p.Offline = kerr.ListenerNotFound.Code, []int32{leader.ID}
	} else {
		p.Code = kerr.LeaderNotAvailable.Code
		return p
	}
	p.Replicas = slices.Repeat([]int32{leader.ID}, copies)
	return p
}
