// Package settings holds the parts of the gateway's configuration that handlers need, and the gateway's own
// identity as a broker, [Node]. A config tag is the name of a field's key in its section of the configuration
// file. The gateway validates all values before a handler gets them.
//
// This package is for authors of handlers, whose constructors get these types from fx.
package settings

import (
	"maps"
	"sync/atomic"
	"time"
)

// Topics is the section "topics".
type Topics struct {
	// AutoCreate lets a Metadata request create a topic that does not exist (default
	// true).
	AutoCreate bool `config:"auto_create"`
	// DefaultPartitions is the number of partitions for a topic that is created
	// without a partition count (default 1).
	DefaultPartitions int32 `config:"default_partitions"`
	// MaxNewPartitions is the maximum number of partitions that one CreateTopics,
	// CreatePartitions or Metadata request may create (default 10000).
	MaxNewPartitions int32 `config:"max_new_partitions"`
	// DeleteEnable allows clients to delete topics with DeleteTopics (default true).
	DeleteEnable bool `config:"delete_enable"`
	// AcceptAnyReplicationFactor accepts replication factors, replica assignments and
	// min.insync.replicas that are meant for a larger Kafka cluster (default false).
	// Topics still get only as many copies as the backend can store, so it adds no
	// durability.
	AcceptAnyReplicationFactor bool `config:"accept_any_replication_factor"`
}

// Fetch is the section "fetch".
type Fetch struct {
	// MaxBytes caps the number of bytes that one Fetch request may ask for (default
	// 55MiB).
	MaxBytes int32 `config:"max_bytes"`
	// MaxWait caps the time that one Fetch request may wait for records (default 5m).
	MaxWait time.Duration `config:"max_wait"`
}

// Offsets is the section "offsets".
type Offsets struct {
	// MetadataMax is the maximum length of a committed offset's metadata, in UTF-16
	// code units (default 4096; 0: only empty metadata is allowed).
	MetadataMax int `config:"metadata_max,zero"`
}

// Describe holds the limit for DescribeTopicPartitions.
type Describe struct {
	// PartitionsMax is the maximum number of partitions in one response, even if the request's
	// ResponsePartitionLimit is higher (default 2000; key describe_partitions_max).
	PartitionsMax int32
}

// Broker holds the broker configs that DescribeConfigs returns for this gateway. The keys of its maps are
// Kafka's config names.
type Broker struct {
	// Values holds each config's current value. An empty value is returned as null.
	Values map[string]string
	// Set marks the configs that the user has configured.
	Set map[string]bool
	// Defaults holds the values that the configs in Set would have otherwise.
	Defaults map[string]string
}

// Node is the gateway's identity as a Kafka broker: its ID, its rack and its listeners. The server fills in
// the addresses when it starts, so a handler must read them for each request, and not in its constructor.
type Node struct {
	// ID is the node id (default 1; key node_id).
	ID int32
	// Rack is the broker's rack, or "" if it has none (key rack).
	Rack      string
	addr      atomic.Pointer[address]
	listeners atomic.Pointer[[]Listener]
	bound     atomic.Pointer[map[string]string]
}

// Listener describes one of the gateway's Kafka listeners.
type Listener struct {
	// Name is the listener's configured name, and Protocol its security protocol, such as SASL_SSL.
	Name, Protocol string
	// Host and Port are the address that is advertised to the listener's clients.
	Host string
	Port int32
	// Mechanisms lists the SASL mechanisms that the listener offers. It is empty if the listener does not use
	// SASL.
	Mechanisms []string
}

// Listen records the open listeners, and opens none itself. The server calls it before it accepts connections.
func (n *Node) Listen(listeners []Listener) { n.listeners.Store(&listeners) }

// Listeners returns the gateway's open listeners, or nil before the server has called Listen.
func (n *Node) Listeners() []Listener {
	if l := n.listeners.Load(); l != nil {
		return *l
	}
	return nil
}

// Bind records the host:port that a listener accepts connections on. The server calls it
// before Listen, from one goroutine.
func (n *Node) Bind(listener, address string) {
	bound := map[string]string{}
	if old := n.bound.Load(); old != nil {
		maps.Copy(bound, *old)
	}
	bound[listener] = address
	n.bound.Store(&bound)
}

// BoundAddress returns what Bind has recorded for a listener, or "".
func (n *Node) BoundAddress(listener string) string {
	if bound := n.bound.Load(); bound != nil {
		return (*bound)[listener]
	}
	return ""
}

type address struct {
	host string
	port int32
}

// Advertise records the advertised address of the first listener. The server calls it before it accepts
// connections.
func (n *Node) Advertise(host string, port int32) { n.addr.Store(&address{host, port}) }

// Address returns the advertised host and port of the first listener. Before the server has called Advertise,
// it returns "" and -1.
func (n *Node) Address() (host string, port int32) {
	if a := n.addr.Load(); a != nil {
		return a.host, a.port
	}
	return "", -1
}

// Producer holds the settings for idempotent producers.
type Producer struct {
	// IDExpiration is how long the state of an idle producer is kept.
	IDExpiration time.Duration
}
