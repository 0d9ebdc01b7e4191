package backend

// Replication is the optional capability of a backend that stores every partition on all
// nodes of a storage cluster. Kafka clients still see one broker: the gateway.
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
