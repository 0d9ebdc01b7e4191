package backend

import "fmt"

// These errors come from a backend that has [Gateways]. Both match ErrUnavailable.
var (
	// ErrNotLeader means that the gateway that was asked does not lead the partition.
	ErrNotLeader = fmt.Errorf("%w: the gateway does not lead the partition", ErrUnavailable)
	// ErrNotController means that the gateway that was asked is not the controller.
	ErrNotController = fmt.Errorf("%w: the gateway is not the controller", ErrUnavailable)
)

// NoGateway is the ID of a leader or controller that does not exist at the moment.
const NoGateway int32 = -1

// Gateways is the optional capability of a backend that several active gateways share. Each
// partition has one leader among them. One of them is the controller, which stores all
// metadata and hosts the group and transaction coordinators.
//
// The backend's methods work on every gateway: it sends a call to the leader or to the
// controller when it has to. That costs a round trip, so a handler that serves records should
// send the client to the leader instead. AlterTopic may call its callback more than once, and Watch of
// another gateway's partition signals every 250 ms. A plugin that keeps [Entries] in memory is not
// told of changes through other gateways.
//
// The backend signals a partition's watchers after Leader has stopped naming this gateway. The
// methods do no I/O.
type Gateways interface {
	// Membership returns the gateways as this one last heard of them.
	Membership() Membership
	// Leader returns the leader of a partition. Its ID is NoGateway while the partition is
	// unknown or has no leader.
	Leader(Partition) Leader
}

// Membership is a snapshot of the active gateways. It must not be modified.
type Membership struct {
	// Self is the node ID of this gateway.
	Self int32
	// Controller is the node ID of the controller. It is NoGateway until a controller has
	// started its coordinators.
	Controller int32
	// Gateways has those that accept clients, sorted by ID.
	Gateways []Gateway
	// Absent has those that are registered but accept no clients, sorted by ID.
	Absent []Gateway
}

// Gateway returns the gateway that has a node ID.
func (m Membership) Gateway(id int32) (Gateway, bool) {
	for _, g := range m.Gateways {
		if g.ID == id {
			return g, true
		}
	}
	return Gateway{}, false
}

// Gateway is one of the active gateways. Clients see it as a broker.
type Gateway struct {
	ID int32
	// Endpoints has the advertised address of each of its listeners.
	Endpoints []Endpoint
	// Leaving is true while it hands its partitions over before it stops.
	Leaving bool
	// Rack is empty if it has none.
	Rack string
}

// Endpoint returns the advertised address of one of the gateway's listeners.
func (g Gateway) Endpoint(listener string) (Endpoint, bool) {
	for _, e := range g.Endpoints {
		if e.Listener == listener {
			return e, true
		}
	}
	return Endpoint{}, false
}

// Endpoint is the address at which the clients of a listener reach a gateway.
type Endpoint struct {
	Listener string
	Host     string
	Port     int32
}

// Leader is the gateway that serves a partition.
type Leader struct {
	ID int32
	// Epoch is the partition's leader epoch, which rises with every new leader. It replaces
	// the topic's epoch of [LeaderEpochs].
	Epoch int32
}
