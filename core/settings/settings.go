// Package settings holds the settings that handlers are given. Each struct is a
// section of the configuration file; the tag is the key's name in it. Their
// values have been checked before anyone sees them.
//
// This package is for authors of handlers, whose constructors get these sections from fx.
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
	AutoCreate bool `koanf:"auto_create"`
	// DefaultPartitions is the number of partitions for a topic that is created
	// without a partition count (default 1).
	DefaultPartitions int32 `koanf:"default_partitions"`
	// MaxNewPartitions is the maximum number of partitions that one CreateTopics,
	// CreatePartitions or Metadata request may create (default 10000).
	MaxNewPartitions int32 `koanf:"max_new_partitions"`
	// DeleteEnable allows clients to delete topics with DeleteTopics (default true).
	DeleteEnable bool `koanf:"delete_enable"`
	// AcceptAnyReplicationFactor accepts replication factors, replica assignments and
	// min.insync.replicas that are meant for a larger Kafka cluster (default false).
	// Topics still get only as many copies as the backend can store, so it adds no
	// durability.
	AcceptAnyReplicationFactor bool `koanf:"accept_any_replication_factor"`
}

// Fetch is the section "fetch".
type Fetch struct {
	// MaxBytes caps the number of bytes that one Fetch request may ask for (default
	// 55MiB).
	MaxBytes int32 `koanf:"max_bytes"`
	// MaxWait caps the time that one Fetch request may wait for records (default 5m).
	MaxWait time.Duration `koanf:"max_wait"`
}

// Offsets is the section "offsets".
type Offsets struct {
	// MetadataMax is the maximum length of a committed offset's metadata, in UTF-16
	// code units (default 4096; 0: only empty metadata is allowed).
	MetadataMax int `koanf:"metadata_max,zero"`
}

// Describe bounds DescribeTopicPartitions.
type Describe struct {
	// PartitionsMax is the upper bound of ResponsePartitionLimit (default 2000;
	// key describe_partitions_max).
	PartitionsMax int32
}

// Broker lists the configs that DescribeConfigs shows for this node, by Kafka's
// names, and which of them the user's configuration set. An empty value is shown as null.
type Broker struct {
	Values map[string]string
	Set    map[string]bool
	// Defaults holds the values that the configs in Set would have otherwise.
	Defaults map[string]string
}

// Node is this gateway as clients see it: a broker of its cluster.
type Node struct {
	// ID is the node id (default 1; key node_id).
	ID int32
	// Rack is the rack, or "" (key rack).
	Rack      string
	addr      atomic.Pointer[address]
	listeners atomic.Pointer[[]Listener]
	bound     atomic.Pointer[map[string]string]
}

// Listener is a way into this gateway.
type Listener struct {
	// Name and Protocol are those of the configuration.
	Name, Protocol string
	// Host and Port are what its clients are told to connect to.
	Host string
	Port int32
	// Mechanisms are the ways of SASL to log in that it offers; none where nobody
	// logs in by SASL.
	Mechanisms []string
}

// Listen sets the listeners that are open. The server calls it before it accepts.
func (n *Node) Listen(listeners []Listener) { n.listeners.Store(&listeners) }

// Listeners returns them; none before Listen.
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

// Advertise sets the address that clients of the first listener are told to connect
// to. The server calls it once it listens, before it accepts.
func (n *Node) Advertise(host string, port int32) { n.addr.Store(&address{host, port}) }

// Address returns the advertised host and port, "" and −1 before Advertise.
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
