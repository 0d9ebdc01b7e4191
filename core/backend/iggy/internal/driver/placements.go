package driver

import "context"

// Replicas is for a cluster that reports the state of each partition's replicas.
type Replicas interface {
	// Placements describes all partitions of some streams, as the cluster reports them. Iggy calls a replica in sync until
	// it has trailed for 30 seconds. With compare, a replica that lacks a message which another had when the call began
	// counts as behind too; that needs all nodes.
	Placements(ctx context.Context, streams []string, compare bool) ([]Placement, error)
	// Returning returns the names of the nodes that have responded for too short a time to trust the cluster's reports on
	// them. It sends no request.
	Returning() []string
}

// Placement says which nodes store a partition.
type Placement struct {
	Topic     Topic
	Partition uint32
	// Copies is the number of those nodes. Behind names the ones that are not in sync, which are all if the partition has
	// no primary.
	Copies int
	Behind []string
}
