package host

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// Store is the storage that a Host works on. A write that fails may still take effect,
// but never after a later write to the same object. All methods are safe for concurrent use.
type Store interface {
	// Load returns the saved states by transactional ID.
	Load(ctx context.Context) (map[string][]byte, error)
	// Save durably replaces the state of an ID. A nil state deletes it.
	Save(ctx context.Context, id string, state []byte) error
	// NewProducerID returns an ID that has never been used.
	NewProducerID(ctx context.Context) (int64, error)
	// WriteMarkers ends a transaction in each partition. It returns the partitions for which
	// that failed, in order, and one of their errors. A partition that no longer exists, or
	// that already knows a later epoch of the producer, is not a failure.
	WriteMarkers(ctx context.Context, m Marker, partitions []transaction.Partition) (failed []transaction.Partition, err error)
	// OpenTransactions returns the transactions that are open in any partition.
	OpenTransactions(ctx context.Context) ([]OpenTransaction, error)
	// StillOpen reports whether the producer still has an open transaction in the partition.
	StillOpen(ctx context.Context, t OpenTransaction) (bool, error)
	// HighestEpochs returns, by producer ID, the highest epoch that any partition knows. It
	// may be slow.
	HighestEpochs(ctx context.Context) (map[int64]int16, error)
	// FetchOffsets returns a group's committed offsets for those partitions that have one.
	FetchOffsets(ctx context.Context, group string, partitions []transaction.Partition) ([]CommittedOffset, error)
	// AdmitOffsets returns ErrOffsetLimit if the store has no capacity for a group's offsets.
	AdmitOffsets(ctx context.Context, group string, offsets []CommittedOffset) error
	// CommitOffsets durably stores offsets that AdmitOffsets has accepted, all or none.
	CommitOffsets(ctx context.Context, group string, offsets []CommittedOffset) error
	// CommitAndSave is CommitOffsets, if there are any, followed by Save. A store may do both in one write.
	CommitAndSave(ctx context.Context, group string, offsets []CommittedOffset, id string, state []byte) error
}

// ErrOffsetLimit is returned by Store.AdmitOffsets when the store has no capacity for the offsets.
var ErrOffsetLimit = errors.New("no room for more committed offsets")

// Marker describes the control batch that commits or aborts a transaction in each of its partitions.
type Marker struct {
	Producer transaction.Producer
	Commit   bool
	// Bumped reports that the marker's epoch is higher than that of the transaction's records.
	Bumped bool
}

// OpenTransaction identifies a transaction that has records in a partition, but no marker yet.
type OpenTransaction struct {
	Partition transaction.Partition
	Producer  transaction.Producer
}

// CommittedOffset is an offset with its commit time, which is stored to the millisecond.
type CommittedOffset struct {
	transaction.Offset
	Time time.Time
}
