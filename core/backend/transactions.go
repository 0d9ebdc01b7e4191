package backend

import (
	"context"
	"errors"
	"time"
)

// The errors of [Transactions].
var (
	// ErrInvalidTxnState reports a batch that does not fit the state of its producer's
	// transaction in the partition.
	ErrInvalidTxnState = errors.New("invalid transaction state")
	// ErrCoordinatorFenced reports a marker with a lower coordinator epoch than the
	// producer's last marker.
	ErrCoordinatorFenced = errors.New("transaction coordinator fenced")
)

// Transactions is the optional capability to store transactions (KIP-98, KIP-890).
// Its conformance tests are part of backendtest.Conform.
//
// Records still pass through Logs.Append and Logs.Read, so a [Wrapper] sees them all.
// A transactional batch opens its producer's transaction in the partition, and a
// marker ends it. Read returns both with their attributes, producer id and producer
// epoch. Logs.Watch fires whenever the last stable offset moves.
//
// To append a transactional batch:
//
//  1. Call GuardAppend.
//  2. Unless Guard.Open is set, have the coordinator confirm that the partition is
//     part of the producer's ongoing transaction.
//  3. Call Append with the guard.
//
// Append fails with ErrInvalidTxnState if a marker of the producer was written after
// step 1. A late write therefore neither joins the next transaction nor opens one that
// no coordinator would end. While a transaction is open, Append also refuses its
// producer's non-transactional batches and those of a later epoch.
//
// The coordinator keeps its own state in [Entries].
//
// Methods that take a partition return ErrUnknownTopic and ErrUnknownPartition.
type Transactions interface {
	// GuardAppend returns the guard for one transactional batch. It writes nothing.
	// ErrInvalidProducerEpoch if the partition knows a later epoch of the producer.
	GuardAppend(ctx context.Context, w TransactionalWrite) (Guard, error)
	// WriteMarkers appends each marker to its partition, in order with the batches of
	// Append and as durably. Results are in the order of the arguments. A marker that
	// finds no open transaction takes an offset and ends nothing, so it is safe to repeat
	// one. Errors as Appended.Err, and ErrCoordinatorFenced.
	WriteMarkers(ctx context.Context, markers []Marker) []error
	// Stable returns what a read_committed consumer may see of a partition. It is called
	// for every partition of every fetch, and must be cheap.
	Stable(ctx context.Context, p Partition) (Stable, error)
	// TransactionalProducers returns the producers that have an open transaction or a
	// remembered marker in a partition, by id.
	TransactionalProducers(ctx context.Context, p Partition) ([]TransactionalProducer, error)
	// OpenTransactions returns the open transactions of all partitions, in no order.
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

// Guard allows one transactional batch to be appended until its producer's next
// marker. The zero value allows none.
type Guard struct {
	// Open reports that the producer has an open transaction of this epoch in the
	// partition, so the coordinator need not be asked.
	Open bool
	// Token has a meaning only to the backend that returned it.
	Token uint64
	// Skipped is set by the caller. It is the number of sequences right before the batch that were
	// rejected in earlier transactions, and that the producer did not use again. A backend that
	// ignores it refuses the batch, as Kafka does, and the producer has to abort once more.
	Skipped int32
}

// Marker ends a producer's transaction in one partition.
type Marker struct {
	Partition  Partition
	ProducerID int64
	// ProducerEpoch becomes the producer's epoch in the partition, which fences batches
	// of earlier epochs. An epoch below the current one is ErrInvalidProducerEpoch.
	ProducerEpoch int16
	// CoordinatorEpoch must not be below that of the producer's last marker.
	CoordinatorEpoch int32
	// Commit is false for an abort. A commit aborts a transaction whose epoch is more than
	// one below its own: that is an earlier transaction, which has lost its marker.
	Commit bool
	// EpochPerTransaction is set for transaction version 2, in which a marker has a
	// higher epoch than the transaction that it ends. An open transaction of the marker's
	// own epoch is then the next one: it stays open, and the result is
	// ErrInvalidProducerEpoch (KIP-1228). The highest epoch, 32767, is exempt.
	EpochPerTransaction bool
}

// Stable is a snapshot of the decided part of a partition.
type Stable struct {
	Bounds
	// LastStable is the first offset of the oldest open transaction, or End if there is
	// none. It is never below Start.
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
	// LastStable is the last stable offset right after the marker. No transaction that is
	// aborted later starts below it, which bounds a search.
	LastStable int64
}

// TransactionalProducer is the transactional state of a producer in one partition.
type TransactionalProducer struct {
	Partition     Partition
	ProducerID    int64
	ProducerEpoch int16
	// CoordinatorEpoch is that of the producer's last marker, or −1.
	CoordinatorEpoch int32
	// FirstOffset is where the open transaction starts, or −1 if there is none.
	FirstOffset int64
	// Since is when the open transaction's first batch was appended, or else the last
	// marker.
	Since time.Time
}
