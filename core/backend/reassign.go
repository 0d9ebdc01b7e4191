package backend

import "context"

// Reassigner is the optional capability to choose the leaders of partitions among [Gateways].
type Reassigner interface {
	// Reassign makes gateways the leaders of partitions for as long as they run, and returns
	// when they lead them. It ignores gateways that are leaving or gone. After
	// ErrOutcomeUnknown the partitions may still move. errors.ErrUnsupported means that the
	// controller cannot do it.
	Reassign(ctx context.Context, leaders map[Partition]int32) error
}
