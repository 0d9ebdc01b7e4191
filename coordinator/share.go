package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
)

// TypeShare is the type of a share group (KIP-932).
const TypeShare = "share"

// ShareAssignor is the name of the assignor that share groups use.
const ShareAssignor = "simple"

// ShareGroups is the optional capability to manage the membership of share groups. Callers
// find it with [As]. Without it, the gateway does not advertise the share group APIs.
type ShareGroups interface {
	// ShareHeartbeat adds, updates or removes a member and returns its assignment. It may
	// wait for the group's state to be saved. If ctx is done first, the result's code is
	// NotCoordinator.
	ShareHeartbeat(ctx context.Context, r ShareHeartbeatRequest) ShareHeartbeatResult
	// DescribeShareGroups is like [Describer.Describe] for share groups. It has the same
	// result order and errors.
	DescribeShareGroups(ctx context.Context, ids []string, b Budget) ([]ShareDescription, error)
	// CheckShareGroupEmpty returns None if a group's share offsets may be changed,
	// NonEmptyGroup if the group has members, and GroupIDNotFound if it has another type.
	// For a group that does not exist, a [Persistent] coordinator creates the group if create
	// is true, and otherwise returns GroupIDNotFound. Other coordinators always return None
	// for such a group.
	CheckShareGroupEmpty(ctx context.Context, group string, create bool) (code Code, message string)
}

// SharePartitions gives access to the per-partition state of all share groups. Like
// committed offsets, that state is stored outside the coordinator and may outlive a group.
// SharePartitions is an optional dependency of handlers and tools. Without it, share groups
// are disabled. Its methods return the errors of package backend.
type SharePartitions interface {
	// Groups returns the sorted IDs of the groups that have state.
	Groups(ctx context.Context) ([]string, error)
	// Offsets returns the group's progress in each partition for which it has state.
	Offsets(ctx context.Context, group string) ([]ShareOffset, error)
	// Delete removes the state of a group, and reports whether it had any. It may fail with [ErrFailedJobs].
	Delete(ctx context.Context, group string) (existed bool, err error)
}

// ErrFailedJobs is wrapped by the refusal to delete a share group's state while an operator can still retry or drop its
// failed jobs. The refusal's text is meant for clients.
var ErrFailedJobs = errors.New("run groups retry or groups drop first")

// FailedJobs is an optional capability of [SharePartitions], which handlers find with a type assertion. It keeps a
// deletion from losing failed jobs unnoticed.
type FailedJobs interface {
	// CheckDeletion returns an error that wraps [ErrFailedJobs] if a group or its offsets must not be deleted.
	CheckDeletion(ctx context.Context, group string) error
	// CountLosses calls remove once, which deletes the named topics or some of their records. It counts and logs the failed
	// jobs that have gone with those.
	CountLosses(ctx context.Context, topics []string, remove func())
}

// ShareOffset is the progress of a share group in one partition.
type ShareOffset struct {
	Topic       string
	TopicID     uuid.UUID
	Partition   int32
	StartOffset int64 // -1 if unknown
	Lag         int64 // number of records still to be processed, or -1 if unknown
	Kept        int64 // number of those that have failed, and wait for a later delivery or for their dead letter
	Stopped     bool  // so many records are kept that the partition delivers no new ones
	OpenLetters int64 // number of dead letters that nobody has retried or dropped, or -1 if unknown
	// FirstWaiting is the offset of the first record that is not finished, running or kept. It equals End, the log end
	// offset, if no record waits. Both are -1 if unknown.
	FirstWaiting, End int64
	// Instance tells this state from that of an earlier group with the same ID. A restart or a new leader changes it too.
	Instance uint64
}

// ShareHeartbeatRequest holds the parameters of a ShareGroupHeartbeat request. Except in a
// join request, a nil field means that the value is unchanged.
type ShareHeartbeatRequest struct {
	Group      string
	MemberID   string
	Epoch      int32
	RackID     *string
	ClientID   string
	ClientHost string
	Topics     []string
	// Catalog lists the cluster's topics. It is nil if they cannot be read at the moment,
	// in which case the group uses the topics that it already knows.
	Catalog *Catalog
}

// ShareHeartbeatResult is the result of a ShareHeartbeat. If Code is not None, the only
// other field that is set is Message.
type ShareHeartbeatResult struct {
	Code              Code
	Message           string
	Epoch             int32
	HeartbeatInterval time.Duration
	// Assignment is nil if it is unchanged.
	Assignment []TopicPartitions
}

// Budget limits the total size in bytes of the group descriptions that one call returns. The
// coordinator estimates that size. The estimate is an upper bound on both their size in
// memory and their encoded size in a response.
type Budget struct {
	Limit int64
	// Reserve lets the caller reserve memory. It is called once with the estimate, before
	// any description is built. It may be nil.
	Reserve func(ctx context.Context, size int64) error
}

// ShareDescription describes a share group. If the group has another type or does not
// exist, State is Dead and only Group and Type are set.
type ShareDescription struct {
	Group           string
	Type            string // empty if the group does not exist
	State           State  // Empty, Stable or Dead
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	Members         []ShareMember // sorted by member ID
}

// ShareMember describes a member of a share group.
type ShareMember struct {
	MemberID   string
	RackID     *string
	Epoch      int32
	ClientID   string // empty unless Config.RetainClientIdentity is in effect
	ClientHost string
	Topics     []string
	Assignment []TopicPartitions
}
