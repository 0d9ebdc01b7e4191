package transaction

import (
	"context"
	"time"

	"github.com/google/uuid"
)

// Coordinator manages the producers and transactions of all transactional IDs.
type Coordinator interface {
	// Init registers a producer for a transactional ID and returns its producer ID and
	// epoch. It fences earlier producers and aborts their open transaction.
	Init(ctx context.Context, r InitRequest) (Producer, Code)
	// Add adds partitions and groups to the producer's transaction, and begins one if
	// none is open. It adds all of them or none.
	Add(ctx context.Context, r AddRequest) Code
	// Verify returns a code for each partition, in order: None if it is part of the
	// producer's open transaction, and TransactionAbortable if it is not.
	Verify(ctx context.Context, id string, p Producer, partitions []Partition) []Code
	// CommitOffsets adds a group's offsets to the transaction. They are pending until the
	// transaction ends, and become the group's committed offsets if it commits.
	CommitOffsets(ctx context.Context, r OffsetsRequest) Code
	// DropPending durably removes a group's pending offsets from all transactions: those of
	// the given partitions, or all if partitions is nil. It reports whether there were any. Call
	// it before deleting committed offsets, or a committing transaction could store them again.
	DropPending(ctx context.Context, group string, partitions []Partition) (dropped bool, code Code)
	// End commits or aborts the transaction, and returns the producer ID and epoch for the
	// next one. None means that the decision is durable and will be carried out.
	End(ctx context.Context, r EndRequest) (Producer, Code)

	Describer
	PendingOffsets
}

// Describer reports the state of transactional IDs.
type Describer interface {
	// Describe returns the state of one ID, or TransactionalIDNotFound.
	Describe(ctx context.Context, id string) (Description, Code)
	// List returns the state of every ID, sorted by ID.
	List(ctx context.Context) ([]Description, Code)
	// ExpiredEarly returns how many idle IDs have expired early since the start, because of [Config.MaxIDs].
	ExpiredEarly() uint64
}

// PendingOffsets tells OffsetFetch which committed offsets may be about to change.
type PendingOffsets interface {
	// Pending returns the partitions for which an unfinished transaction holds an offset of
	// the group. It does no I/O. The only errors are CoordinatorLoadInProgress and
	// NotCoordinator.
	//
	// Call it before reading the committed offsets. In the other order, a transaction
	// could complete between the two calls, and a stale offset would pass as stable.
	Pending(group string) (map[Partition]bool, Code)
}

// Producer is a producer ID and epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer returns the producer ID and epoch that the protocol uses for "none".
func NoProducer() Producer { return Producer{ID: -1, Epoch: -1} }

// Partition identifies a partition. It converts to and from backend.Partition.
type Partition struct {
	Topic uuid.UUID
	Index int32
}

// InitRequest is the argument of Init.
type InitRequest struct {
	ID string
	// Timeout is how long each of the producer's transactions may stay open. The built-in
	// coordinator aborts one after as much time again, but at most ten seconds later.
	Timeout time.Duration
	// Current is the ID and epoch of a running producer that asks for an epoch bump (KIP-360).
	// It is [NoProducer] for a producer that has just started.
	Current Producer
}

// AddRequest is the argument of Add.
type AddRequest struct {
	ID         string
	Producer   Producer
	Partitions []Partition
	Groups     []string
}

// OffsetsRequest is the argument of CommitOffsets.
type OffsetsRequest struct {
	ID       string
	Producer Producer
	Group    string
	Offsets  []Offset
	// AddGroup adds the group to the transaction, as transaction version 2 does (KIP-890).
	// Otherwise, a group that was not added gets TransactionAbortable.
	AddGroup bool
	// CheckMember, unless nil, validates the consumer's group membership (KIP-447). A code
	// other than None refuses the request. The coordinator calls it once the offsets
	// count as pending, so a consumer that takes over the partitions after the check
	// cannot miss them.
	CheckMember func(context.Context) Code
	// VolatileGroup reports that the group may have lost its members when the gateway restarted. Offsets
	// of records consumed before the restart then get UnknownMemberID, and the producer must abort.
	VolatileGroup bool
	// SavedSince is the time from which the group has been saved. If a transaction from before that time was still
	// open at the restart, the group is treated as volatile.
	SavedSince time.Time
	// MemberID names the consumer that has read the records, if the request does.
	MemberID string
	// SelfAssigned reports that the request names no member, and that the group has none.
	SelfAssigned bool
}

// Offset is a group's position in one partition.
type Offset struct {
	Partition   Partition
	Offset      int64
	LeaderEpoch int32
	Metadata    string
}

// EndRequest is the argument of End.
type EndRequest struct {
	ID       string
	Producer Producer
	Commit   bool
	// BumpEpoch gives the next transaction a new epoch, as transaction version 2 does
	// (KIP-890).
	BumpEpoch bool
}

// Description is a snapshot of one transactional ID.
type Description struct {
	ID       string
	Producer Producer
	State    State
	Timeout  time.Duration
	// Started is when the latest transaction began. It is zero in the state Empty.
	Started time.Time
	// Partitions are those that have no marker yet, sorted by topic ID and index.
	Partitions []Partition
	// Groups are those that were added to the unfinished transaction, sorted.
	Groups []string
}

// State is the state of a transactional ID, with the name that Kafka uses.
type State string

// The states.
const (
	Empty          State = "Empty"
	Ongoing        State = "Ongoing"
	PrepareCommit  State = "PrepareCommit"
	PrepareAbort   State = "PrepareAbort"
	CompleteCommit State = "CompleteCommit"
	CompleteAbort  State = "CompleteAbort"
)

// Prepared reports whether a commit or abort has been decided but is not yet complete.
func (s State) Prepared() bool { return s == PrepareCommit || s == PrepareAbort }

// Open reports whether a transaction has begun and is not yet complete.
func (s State) Open() bool { return s == Ongoing || s.Prepared() }
