package fullness

import "context"

// OffsetsMemory is the limit of groups.memory_budget on the committed offsets of a store that keeps them all in memory.
const OffsetsMemory Limit = "offsets_memory"

// OffsetSpace is the space that committed offsets take.
type OffsetSpace struct {
	// Used is the ratio of [CommittedOffsets].
	Used float64
	// Other is the part of Used that stays when all groups are deleted. It is zero if offsets have the limit to themselves.
	Other float64
	// Memory is their size in bytes if the store keeps them all in memory, and otherwise zero.
	Memory int64
}

// OffsetMeter is the optional capability of a backend that limits its committed offsets.
type OffsetMeter interface {
	// MeasureOffsets may read all offsets. Unlike that of a [Reporter], its result includes every earlier deletion.
	MeasureOffsets(ctx context.Context) (OffsetSpace, error)
}
