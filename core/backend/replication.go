package backend

import (
	"context"

	"github.com/google/uuid"
)

// Replication is the optional capability of a backend that stores partitions on a storage
// cluster. CreateTopic gets a topic's number of nodes from [RequestedReplicationFactor]. Kafka
// clients see only gateways as brokers, never these nodes.
type Replication interface {
	// StorageNodes returns the last known state of the nodes. It returns no nodes before
	// startup, or if the storage is not a cluster. It does no I/O.
	StorageNodes() StorageNodes
	// ReplicationFactor returns the number of nodes that store each partition of a topic,
	// or 0 for an unknown topic. perTopic is false if the storage in use does not support
	// per-topic replication factors. ReplicationFactor does no I/O.
	ReplicationFactor(topic uuid.UUID) (factor int16, perTopic bool)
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

// StorageNodes lists all nodes of a storage cluster.
type StorageNodes []StorageNode

// StorageNodesOf returns the nodes that b's [Replication] reports, or nil if b does not
// have that capability. b may be any value that [As] accepts.
func StorageNodesOf(b any) StorageNodes {
	if r, ok := As[Replication](b); ok {
		return r.StorageNodes()
	}
	return nil
}

// Quorum returns the number of nodes that must acknowledge a write. As in Iggy, that is
// half of the nodes, rounded up, and at most three. A cluster of two nodes needs both.
func (nodes StorageNodes) Quorum() int {
	if len(nodes) <= 2 {
		return max(len(nodes), 1)
	}
	return min((len(nodes)+1)/2, 3)
}

// ElectionQuorum returns the number of nodes needed to elect a new leader. Every election
// quorum shares at least one node with every write quorum.
func (nodes StorageNodes) ElectionQuorum() int {
	return max(len(nodes)-nodes.Quorum()+1, nodes.Quorum())
}

// Reachable returns the number of nodes that respond to the gateway.
func (nodes StorageNodes) Reachable() (count int) {
	for _, n := range nodes {
		if n.Reachable {
			count++
		}
	}
	return count
}

// HasQuorum reports whether enough nodes are reachable for a write, and the cluster has a
// reachable leader.
func (nodes StorageNodes) HasQuorum() bool {
	for _, n := range nodes {
		if n.Leader && n.Reachable {
			return nodes.Reachable() >= nodes.Quorum()
		}
	}
	return false
}

// ReplicasOf returns a function that gives the length of a topic's replica list in
// responses. The length is the factor that b's [Replication] reports, or 1 if it
// reports none or b does not have that capability. b may be any value that [As] accepts.
func ReplicasOf(b any) func(topic uuid.UUID) int {
	r, ok := As[Replication](b)
	return func(topic uuid.UUID) int {
		if !ok {
			return 1
		}
		factor, _ := r.ReplicationFactor(topic)
		return max(int(factor), 1)
	}
}

type replicationFactorKey struct{}

// WithReplicationFactor returns a context that requests a replication factor from
// CreateTopic. A context value is used so that the call still passes through every
// decorator.
func WithReplicationFactor(ctx context.Context, factor int16) context.Context {
	return context.WithValue(ctx, replicationFactorKey{}, factor)
}

// RequestedReplicationFactor returns the replication factor that ctx requests from
// CreateTopic. It returns 0 if the topic is to be stored on all nodes.
func RequestedReplicationFactor(ctx context.Context) int16 {
	factor, _ := ctx.Value(replicationFactorKey{}).(int16)
	return max(factor, 0)
}
