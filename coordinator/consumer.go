package coordinator

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// ConsumerGroups is the optional capability to serve the consumer group protocol
// (KIP-848). A capability is an extra interface that a group coordinator may implement.
// Callers find it with [As]. Without this one, the gateway does not advertise
// ConsumerGroupHeartbeat and ConsumerGroupDescribe.
//
// A coordinator with this capability also checks member epochs in CheckCommit, and admits
// classic members to consumer groups in Join.
type ConsumerGroups interface {
	// ConsumerHeartbeat adds, updates or removes a member and returns its assignment. It
	// may wait for the group's state to be saved. If ctx is done first, the result's code
	// is NotCoordinator.
	ConsumerHeartbeat(ctx context.Context, r ConsumerHeartbeatRequest) ConsumerHeartbeatResult
	// DescribeConsumers is like [Describer.Describe] for consumer groups. It has the same
	// result order and errors. b is the size budget of the response.
	DescribeConsumers(ctx context.Context, ids []string, b DescribeConsumersBudget) ([]ConsumerDescription, error)
	// CheckFetch returns None if a member may fetch committed offsets, and otherwise the
	// error code for the fetch. Only consumer groups and streams groups check the member
	// and its epoch.
	CheckFetch(ctx context.Context, group, memberID string, epoch int32) Code
}

// Persistent is the optional capability of a coordinator whose groups survive the departure
// of their last member and a restart, as Kafka's do. Callers find it with [As].
type Persistent interface {
	// PersistsGroups reports whether groups are persisted. Returning false is equivalent to
	// not having the capability.
	PersistsGroups() bool
}

// Successor is the optional capability of a [Persistent] coordinator, and of a [Ledger], to tell since when groups have
// been saved. An earlier coordinator may have lost its groups. Callers find it with [As].
type Successor interface {
	// Handover returns false until the groups are loaded.
	Handover() (Handover, bool)
}

// Handover is the start of the first of the consecutive runs that have saved their groups. The zero value says that
// groups have always been saved.
type Handover struct {
	Time time.Time
	// ThisRun is set if the previous run, if there was one, is not known to have saved its groups.
	ThisRun bool
}

// Subscriptions is the optional capability to report which topics a group consumes. Callers
// find it with [As].
type Subscriptions interface {
	// SubscribedTopics returns the sorted names of the topics that a group's members
	// subscribe to. It returns none for a classic group, whose subscriptions are in its
	// members' metadata.
	SubscribedTopics(ctx context.Context, group string) []string
}

// MemberCounter is the optional capability to count the members of a group of any type
// without describing it. Callers find it with [As].
type MemberCounter interface {
	// CountMembers returns the number of members, or 0 if the group does not exist.
	CountMembers(group string) int
}

// GroupSettings supplies per-group settings. It is an optional dependency of the built-in
// coordinators.
type GroupSettings interface {
	// ConsumerTimeouts returns the session timeout and the heartbeat interval of a
	// consumer group. Zero selects the value in [Config]. It is called for every
	// heartbeat, so it must not block.
	ConsumerTimeouts(group string) (session, heartbeat time.Duration)
}

// TypeConsumer is the type of a group that uses the consumer group protocol.
const TypeConsumer = "consumer"

// A consumer group has these states in addition to Empty, Stable and Dead.
const (
	// Assigning means that the target assignment is older than the group epoch.
	Assigning State = "Assigning"
	// Reconciling means that a member has not reached its target assignment.
	Reconciling State = "Reconciling"
)

// These member epochs have a special meaning in a heartbeat request.
const (
	JoinEpoch        int32 = 0
	LeaveEpoch       int32 = -1
	StaticLeaveEpoch int32 = -2 // a static member leaves temporarily
)

// ConsumerHeartbeatRequest holds the parameters of a ConsumerGroupHeartbeat request. Except
// in a join request, a nil field means that the value is unchanged.
type ConsumerHeartbeatRequest struct {
	Group string
	// MemberID may be empty in a join request. The coordinator then generates one.
	MemberID         string
	Epoch            int32
	InstanceID       *string
	RackID           *string
	ClientID         string
	ClientHost       string
	RebalanceTimeout time.Duration // negative if unchanged
	Topics           []string
	Pattern          *string // a regular expression, or "" for none
	Assignor         *string
	Owned            []TopicPartitions // the partitions that the member consumes

	// Catalog lists the cluster's topics. It is nil if they cannot be read at the moment,
	// in which case the group uses the topics that it already knows.
	Catalog *Catalog
	// Match returns the sorted names of the topics in Catalog that match a pattern and that
	// the member is authorized to see. It returns an error if the pattern is invalid. The
	// coordinator holds no lock while it calls Match. If Match is nil, no topic matches.
	Match func(pattern string) ([]string, error)
}

// ConsumerHeartbeatResult is the result of a ConsumerHeartbeat. If Code is not None, the
// only other field that is set is Message.
type ConsumerHeartbeatResult struct {
	Code              Code
	Message           string
	MemberID          string
	Epoch             int32
	HeartbeatInterval time.Duration
	// Assignment is nil if it is unchanged.
	Assignment []TopicPartitions
}

// TopicPartitions lists partitions of one topic. Name is not set in requests.
type TopicPartitions struct {
	ID         uuid.UUID
	Name       string
	Partitions []int32
}

// Partition identifies one partition.
type Partition struct {
	Topic uuid.UUID
	Index int32
}

// Commit describes the offsets that a member commits.
type Commit struct {
	// Partitions lists the partitions in the commit. A member that sends an older epoch
	// may still commit them if it has owned them since that epoch (KIP-1251).
	Partitions []Partition
	// ClassicOnly is set if the request's version predates member epochs.
	ClassicOnly bool
	// Transactional is set for TxnOffsetCommit.
	Transactional bool
}

// Topic is a topic whose partitions can be assigned.
type Topic struct {
	Name       string
	ID         uuid.UUID
	Partitions int32
}

// Catalog is an immutable list of all topics.
type Catalog struct {
	// Version is positive and increases whenever Topics changes.
	Version uint64
	Topics  []Topic // sorted by name
}

// Find returns the topic with the given name, and reports whether it exists.
func (c *Catalog) Find(name string) (Topic, bool) {
	i, ok := slices.BinarySearchFunc(c.Topics, name, func(t Topic, name string) int { return strings.Compare(t.Name, name) })
	if !ok {
		return Topic{}, false
	}
	return c.Topics[i], true
}

// DescribeConsumersBudget is the size budget of a DescribeConsumers response, which is checked before the
// response is built. Price returns the bytes that one group adds, and Limit is the maximum for all
// groups together. Reserve is called with the total before anything is copied, so that the caller
// can reserve memory. [DescribeBudget] is the equivalent for classic groups.
type DescribeConsumersBudget struct {
	Limit   int64
	Price   func(ConsumerLengths) int64
	Reserve func(ctx context.Context, sum int64) error
}

// ConsumerLengths gives the size of a [ConsumerDescription] before it is built.
type ConsumerLengths struct {
	Group    string
	Type     string
	State    State
	Assignor string
	Members  int
	// Strings sums the lengths of all members' strings, including topic names. Arrays sums
	// the lengths of their lists of subscribed topics, assigned topics and partitions.
	Strings, Arrays Sum
	// Topics and Partitions count the entries of all current and target assignments.
	Topics, Partitions int
}

// ConsumerDescription describes a consumer group. If the group has another type or does not
// exist, State is Dead and only Group and Type are set.
type ConsumerDescription struct {
	Group           string
	Type            string // empty if the group does not exist
	State           State
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	Members         []ConsumerMember // sorted by member ID
	// Topics holds the sorted names of all subscribed topics, including those that a
	// pattern matches.
	Topics []string
}

// ConsumerMember describes a member of a consumer group.
type ConsumerMember struct {
	MemberID   string
	InstanceID *string
	RackID     *string
	Epoch      int32
	ClientID   string // empty unless Config.RetainClientIdentity is in effect
	ClientHost string
	Topics     []string
	Pattern    string
	Classic    bool // the member uses the classic protocol
	// Assignment includes the partitions that the member still has to revoke.
	Assignment []TopicPartitions
	Target     []TopicPartitions
}
