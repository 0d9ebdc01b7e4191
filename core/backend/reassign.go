package backend

import "context"

// Reassigner is the optional capability to choose the leaders of partitions among [Gateways].
type Reassigner interface {
	// Reassign assigns partitions to node IDs, and returns when those gateways lead them. It does
	// not wait for gateways that are leaving or gone: others lead until they return. After
	// ErrOutcomeUnknown the partitions may still move.
	Reassign(ctx context.Context, leaders map[Partition]int32) error
	// Unassign lets the controller choose the leaders of partitions again, and returns those that
	// had an assignment. It does not wait for moves. Its errors are those of Reassign.
	Unassign(ctx context.Context, partitions []Partition) (removed []Partition, _ error)
}
