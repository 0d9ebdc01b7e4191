package backend

import (
	"context"

	"github.com/google/uuid"
)

// Replication is the optional capability of a backend that stores partitions on a storage
// cluster: on all of its nodes, unless it also has [TopicReplication]. Kafka clients still
// see one broker: the gateway.
type Replication interface {
	// StorageNodes returns the nodes as the backend last saw them. It returns none if
	// the storage is not a cluster, or before startup. It does no I/O.
	StorageNodes() StorageNodes
}

// StorageNode is a node of a storage cluster.
type StorageNode struct {
	Name    string
	Address string
	// Reachable is true if the node responds to the gateway.
	Reachable bool
	// Leader is true if a quorum of the nodes names this one as their metadata leader.
	Leader bool
}

// StorageNodes are all nodes of a storage cluster.
type StorageNodes []StorageNode

// StorageNodesOf returns what b's [Replication] reports, or nil without that capability.
// b is as for [As].
func StorageNodesOf(b any) StorageNodes {
	if r, ok := As[Replication](b); ok {
		return r.StorageNodes()
	}
	return nil
}

// Quorum returns how many nodes a write needs. As in Iggy, that is half of them, rounded up,
// but at most three, and both of two.
func (nodes StorageNodes) Quorum() int {
	if len(nodes) <= 2 {
		return max(len(nodes), 1)
	}
	return min((len(nodes)+1)/2, 3)
}

// ElectionQuorum returns how many nodes it takes to replace a leader. Every such set has a
// node in common with every write's.
func (nodes StorageNodes) ElectionQuorum() int {
	return max(len(nodes)-nodes.Quorum()+1, nodes.Quorum())
}

// Reachable returns how many nodes respond.
func (nodes StorageNodes) Reachable() (count int) {
	for _, n := range nodes {
		if n.Reachable {
			count++
		}
	}
	return count
}

// HasQuorum reports whether enough nodes respond, and agree on a leader that responds too.
func (nodes StorageNodes) HasQuorum() bool {
	for _, n := range nodes {
		if n.Leader && n.Reachable {
			return nodes.Reachable() >= nodes.Quorum()
		}
	}
	return false
}

// TopicReplication is the optional capability to store a topic on only some nodes of a storage
// cluster. CreateTopic takes their number from [RequestedReplicationFactor].
type TopicReplication interface {
	// ReplicationFactor returns how many nodes store each partition of a topic, or 0 for an
	// unknown topic. perTopic is false if the present storage gives topics no choice. It does
	// no I/O.
	ReplicationFactor(topic uuid.UUID) (factor int16, perTopic bool)
}

// ReplicasOf returns a function for the length of a topic's replica list in responses. That is
// what b's [TopicReplication] reports, and otherwise 1. b is as for [As].
func ReplicasOf(b any) func(topic uuid.UUID) int {
	r, ok := As[TopicReplication](b)
	return func(topic uuid.UUID) int {
		if !ok {
			return 1
		}
		factor, _ := r.ReplicationFactor(topic)
		return max(int(factor), 1)
	}
}

type replicationFactorKey struct{}

// WithReplicationFactor returns the context for a CreateTopic that asks for a replication
// factor. The context carries it so that the call still passes through every decorator.
func WithReplicationFactor(ctx context.Context, factor int16) context.Context {
	return context.WithValue(ctx, replicationFactorKey{}, factor)
}

// RequestedReplicationFactor returns the factor that a CreateTopic asks for, or 0 for all nodes.
func RequestedReplicationFactor(ctx context.Context) int16 {
	factor, _ := ctx.Value(replicationFactorKey{}).(int16)
	return max(factor, 0)
}
