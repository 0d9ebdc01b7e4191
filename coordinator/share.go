package coordinator

import (
	"context"
	"time"

	"github.com/google/uuid"
)

// TypeShare is the type of a share group (KIP-932).
const TypeShare = "share"

// ShareAssignor is the name of the assignor of share groups.
const ShareAssignor = "simple"

// ShareGroups is the optional capability to keep the members of share groups. Callers
// find it with [As]. Without it, the gateway does not advertise the share group APIs.
type ShareGroups interface {
	// ShareHeartbeat joins, updates or removes a member and returns its assignment. It
	// may wait for the group's state to be saved. If ctx ends first, the result's code
	// is NotCoordinator.
	ShareHeartbeat(ctx context.Context, r ShareHeartbeatRequest) ShareHeartbeatResult
	// DescribeShareGroups is [Describer.Describe] for share groups, with the same order
	// and errors.
	DescribeShareGroups(ctx context.Context, ids []string, b Budget) ([]ShareDescription, error)
	// CheckShareGroupEmpty returns None if a group's share offsets may be changed,
	// NonEmptyGroup if it has members, and GroupIDNotFound if it has another type. A
	// [Persistent] coordinator also returns GroupIDNotFound for a group that does not
	// exist, unless create is true: then it creates the group.
	CheckShareGroupEmpty(ctx context.Context, group string, create bool) (code Code, message string)
}

// SharePartitions is the state of the partitions of all share groups. Like committed
// offsets, it is kept apart from the coordinator and may outlive a group. It is an
// optional dependency of handlers and tools; without it, share groups are off.
// Its errors are the backend's.
type SharePartitions interface {
	// Groups returns the sorted IDs of the groups that have state.
	Groups(ctx context.Context) ([]string, error)
	// Offsets returns the partitions of a group that have state.
	Offsets(ctx context.Context, group string) ([]ShareOffset, error)
	// Delete removes the state of a group, and reports whether it had any.
	Delete(ctx context.Context, group string) (existed bool, err error)
}

// ShareOffset is the progress of a share group in one partition.
type ShareOffset struct {
	Topic       string
	TopicID     uuid.UUID
	Partition   int32
	StartOffset int64 // −1 if it is not known
	Lag         int64 // the records that are still to be processed; −1 if that is not known
}

// ShareHeartbeatRequest is one heartbeat. A nil field means "unchanged", except in a
// request that joins.
type ShareHeartbeatRequest struct {
	Group      string
	MemberID   string
	Epoch      int32
	RackID     *string
	ClientID   string
	ClientHost string
	Topics     []string
	// Catalog lists the cluster's topics. It is nil while they cannot be read; the
	// group then continues with the topics that it knows.
	Catalog *Catalog
}

// ShareHeartbeatResult is the response to a heartbeat. With a code other than None,
// only Message is set.
type ShareHeartbeatResult struct {
	Code              Code
	Message           string
	Epoch             int32
	HeartbeatInterval time.Duration
	// Assignment is nil if it is unchanged.
	Assignment []TopicPartitions
}

// Budget limits the size of descriptions. The coordinator estimates that size: it is
// at least what they take in memory, and what they take in a response.
type Budget struct {
	Limit int64
	// Reserve is called once with the estimate, before anything is copied. It may be nil.
	Reserve func(ctx context.Context, size int64) error
}

// ShareDescription describes a share group. Any other group has the state Dead, and
// only Group and Type are set.
type ShareDescription struct {
	Group           string
	Type            string // "" if the group does not exist
	State           State  // Empty, Stable or Dead
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	Members         []ShareMember // by member ID
}

// ShareMember describes a member of a share group.
type ShareMember struct {
	MemberID   string
	RackID     *string
	Epoch      int32
	ClientID   string // "" unless client identities are retained
	ClientHost string
	Topics     []string
	Assignment []TopicPartitions
}
