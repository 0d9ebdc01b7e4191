package backend

import (
	"context"

	"github.com/google/uuid"
)

// LeaderEpochs lets consumers detect where a log has diverged from what they have read
// (KIP-101, KIP-320).
//
// Every record belongs to the epoch in which it was appended, and Logs.Read returns batches
// with that epoch. A backend must increase the epoch whenever offsets that it has served
// may be assigned again, for example after a restore or the loss of a log's tail. The new
// epoch must be higher than every epoch that it has served, including those of lost data,
// because clients ignore metadata with a lower epoch than they have seen.
type LeaderEpochs interface {
	// LeaderEpoch returns a topic's current epoch, which all of its partitions share. It
	// returns 0 for an unknown topic. It does no I/O. A new topic's epoch should not be below
	// that of an earlier topic with its name, because librdkafka remembers epochs by name.
	LeaderEpoch(topic uuid.UUID) int32
	// EpochAt returns the epoch of the first record at or after offset, or the current
	// epoch if there is no such record. It returns the same errors as Logs.Read.
	EpochAt(ctx context.Context, p Partition, offset int64) (int32, error)
	// EpochEnd returns where the records of the given epoch and all earlier epochs end. It
	// returns the same errors as Logs.Bounds.
	EpochEnd(ctx context.Context, p Partition, epoch int32) (EpochEnd, error)
}

// EpochEnd is the result of [LeaderEpochs.EpochEnd].
type EpochEnd struct {
	// Epoch is the highest epoch, up to the requested one, that is current or has
	// records in the log. If there is none, it is the requested epoch.
	Epoch int32
	// Offset is the offset of the first record of a later epoch, or the log end offset if
	// there is no such record. It is never below the log start offset.
	Offset int64
}
