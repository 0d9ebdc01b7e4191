package backend

import (
	"context"
	"errors"
	"time"
)

// These errors are specific to [Transactions].
var (
	// ErrInvalidTxnState means that a batch conflicts with the state of its producer's
	// transaction in the partition.
	ErrInvalidTxnState = errors.New("invalid transaction state")
	// ErrCoordinatorFenced means that a marker has a lower coordinator epoch than the
	// producer's last marker.
	ErrCoordinatorFenced = errors.New("transaction coordinator fenced")
)

// Transactions stores transactions (KIP-98, KIP-890).
// Its conformance tests are part of backendtest.Conform.
//
// Records still pass through Logs.Append and Logs.Read, so a [Wrapper] sees them all.
// A transactional batch opens its producer's transaction in the partition, and a marker
// ends it. Read returns both with their attributes, producer ID and producer epoch.
// Logs.Watch signals whenever the last stable offset advances.
//
// To append a transactional batch:
//
//  1. Call GuardAppend.
//  2. Unless Guard.Open is set, have the coordinator confirm that the partition is
//     part of the producer's ongoing transaction.
//  3. Call Append with the guard.
//
// Append fails with ErrInvalidTxnState if a marker has ended the batch's transaction since step
// 1. A delayed write therefore cannot join the next transaction, or open one that no
// coordinator would end. A late marker of an earlier transaction should leave the guard valid.
// If the backend has merely lost the guard, the error should also match ErrUnavailable, so that
// the producer retries. While a transaction is open, Append also rejects its producer's
// non-transactional batches and batches with a later epoch.
//
// The transaction coordinator stores its own state in [Entries].
//
// Methods that take a partition return ErrUnknownTopic or ErrUnknownPartition if it does
// not exist.
type Transactions interface {
	// GuardAppend returns the guard for one transactional batch. It writes nothing. It
	// returns ErrInvalidProducerEpoch if the partition knows a later epoch of the producer.
	GuardAppend(ctx context.Context, w TransactionalWrite) (Guard, error)
	// WriteMarkers appends each marker to its partition and returns one result for each, in
	// the same order. Markers have the same ordering and durability as the batches of
	// Logs.Append. If the producer has no open transaction, the marker uses an offset and
	// ends nothing, so it is safe to retry a marker.
	//
	// A result is nil, one of the errors listed for [Appended.Err], or ErrCoordinatorFenced
	// if the producer's last marker had a higher coordinator epoch.
	WriteMarkers(ctx context.Context, markers []Marker) []error
	// Stable returns the part of a partition that a read_committed consumer may see. It is
	// called for every partition of every fetch, so it must be cheap.
	Stable(ctx context.Context, p Partition) (Stable, error)
	// TransactionalProducers returns the producers for which a partition has an open
	// transaction or still remembers a marker, sorted by ID.
	TransactionalProducers(ctx context.Context, p Partition) ([]TransactionalProducer, error)
	// OpenTransactions returns the open transactions of all partitions, in no particular
	// order.
	OpenTransactions(ctx context.Context) ([]TransactionalProducer, error)
}

// TransactionalWrite describes a transactional batch that is about to be appended.
type TransactionalWrite struct {
	Partition     Partition
	ProducerID    int64
	ProducerEpoch int16
	BaseSequence  int32
	// EpochPerTransaction is set for transaction version 2 (KIP-890), in which every
	// transaction has its own epoch and starts at sequence 0.
	EpochPerTransaction bool
}

// Guard permits one transactional batch to be appended. It is valid until the marker
// of its transaction. The zero value permits no batch.
type Guard struct {
	// Open reports that the producer already has an open transaction with this epoch in the
	// partition, so the caller does not need to ask the coordinator.
	Open bool
	// Token is opaque to everything but the backend that returned it.
	Token uint64
	// Skipped is set by the caller. It counts the sequence numbers immediately before the
	// batch that were rejected in earlier transactions and that the producer did not reuse.
	// A backend that ignores Skipped rejects the batch, as Kafka does, and the producer has
	// to abort again.
	Skipped int32
}

// Marker ends a producer's transaction in one partition.
type Marker struct {
	Partition  Partition
	ProducerID int64
	// ProducerEpoch becomes the producer's epoch in the partition, which fences batches
	// with earlier epochs. If it is below the current epoch, the marker fails with
	// ErrInvalidProducerEpoch.
	ProducerEpoch int16
	// CoordinatorEpoch must not be below the coordinator epoch of the producer's last
	// marker. Otherwise, the marker fails with ErrCoordinatorFenced.
	CoordinatorEpoch int32
	// Commit is true for a commit and false for an abort. If the open transaction's epoch
	// is more than one below the marker's, even a commit marker aborts it, because it is an
	// earlier transaction whose own marker was lost.
	Commit bool
	// EpochPerTransaction is set for transaction version 2, in which a marker has a higher
	// epoch than the transaction that it ends. An open transaction with the marker's own
	// epoch is therefore the producer's next transaction. It stays open, and the marker
	// fails with ErrInvalidProducerEpoch (KIP-1228). This check does not apply to the
	// highest epoch, 32767.
	EpochPerTransaction bool
}

// Stable is a snapshot of a partition's last stable offset and aborted transactions.
type Stable struct {
	Bounds
	// LastStable is the first offset of the oldest open transaction, or End if there is
	// none. It is never below Start. An aborted transaction counts as open until its marker
	// is below End.
	LastStable int64
	// Aborted holds at least the aborted transactions that have records between Start
	// and LastStable, ordered by MarkerOffset. It is shared and never modified.
	Aborted []AbortedTransaction
}

// AbortedTransaction is the range of offsets in which a producer's records are aborted.
type AbortedTransaction struct {
	ProducerID   int64
	FirstOffset  int64
	MarkerOffset int64
	// LastStable is the last stable offset immediately after the marker. No transaction
	// that is aborted later starts below it, so a search can stop early.
	LastStable int64
}

// TransactionalProducer is the transactional state of a producer in one partition.
type TransactionalProducer struct {
	Partition     Partition
	ProducerID    int64
	ProducerEpoch int16
	// CoordinatorEpoch is the coordinator epoch of the producer's last marker, or -1 if
	// there is none.
	CoordinatorEpoch int32
	// FirstOffset is the first offset of the open transaction, or -1 if there is none.
	FirstOffset int64
	// Since is the time at which the open transaction's first batch was appended. If no
	// transaction is open, it is the time of the last marker.
	Since time.Time
}
