package coordinator

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// ConsumerGroups is the optional capability to serve the consumer group protocol
// (KIP-848). Callers find it with [As]. Without it, the gateway does not advertise
// ConsumerGroupHeartbeat and ConsumerGroupDescribe.
//
// Such a coordinator also checks member epochs in CheckCommit, and admits classic
// members to consumer groups in Join.
type ConsumerGroups interface {
	// ConsumerHeartbeat joins, updates or removes a member and returns its
	// assignment. It may wait for the group's state to be saved. If ctx ends first,
	// the result's code is NotCoordinator.
	ConsumerHeartbeat(ctx context.Context, r ConsumerHeartbeatRequest) ConsumerHeartbeatResult
	// DescribeConsumers is [Describer.Describe] for consumer groups, with the same
	// order and errors.
	DescribeConsumers(ctx context.Context, ids []string, b ConsumerBill) ([]ConsumerDescription, error)
	// CheckFetch reports whether a member may fetch committed offsets. Only consumer
	// groups check the member and its epoch.
	CheckFetch(ctx context.Context, group, memberID string, epoch int32) Code
}

// Persistent is the optional capability of a coordinator whose groups outlive their
// members and the process, as Kafka's do. Callers find it with [As].
type Persistent interface {
	PersistsGroups() bool
}

// Subscriptions is the optional capability to tell which topics a group reads. Callers
// find it with [As].
type Subscriptions interface {
	// SubscribedTopics returns the sorted names of the topics that the members of a group
	// read. It returns none for a classic group, whose subscriptions are in its metadata.
	SubscribedTopics(ctx context.Context, group string) []string
}

// MemberCounter is the optional capability to count the members of a group of any type
// without describing it. Callers find it with [As].
type MemberCounter interface {
	CountMembers(group string) int
}

// GroupSettings supplies settings that differ between groups. It is an optional
// dependency of the built-in coordinators.
type GroupSettings interface {
	// ConsumerTimeouts returns the session timeout and the heartbeat interval of a
	// consumer group. Zero selects the value in [Config]. It is called for every
	// heartbeat, so it must not block.
	ConsumerTimeouts(group string) (session, heartbeat time.Duration)
}

// TypeConsumer is the type of a group that uses the consumer group protocol.
const TypeConsumer = "consumer"

// The states of a consumer group besides Empty, Stable and Dead.
const (
	// Assigning means that the target assignment is older than the group epoch.
	Assigning State = "Assigning"
	// Reconciling means that a member has not reached its target assignment.
	Reconciling State = "Reconciling"
)

// The member epochs with a special meaning.
const (
	JoinEpoch        int32 = 0
	LeaveEpoch       int32 = -1
	StaticLeaveEpoch int32 = -2 // a static member leaves and will return
)

// ConsumerHeartbeatRequest is one heartbeat. A nil field means "unchanged", except
// in a request that joins.
type ConsumerHeartbeatRequest struct {
	Group string
	// MemberID may be empty in a request that joins. The coordinator then creates one.
	MemberID         string
	Epoch            int32
	InstanceID       *string
	RackID           *string
	ClientID         string
	ClientHost       string
	RebalanceTimeout time.Duration // negative: unchanged
	Topics           []string
	Pattern          *string // a regular expression; "" for none
	Assignor         *string
	Owned            []TopicPartitions // the partitions that the member consumes

	// Catalog lists the cluster's topics. It is nil while they cannot be read; the
	// group then continues with the topics that it knows.
	Catalog *Catalog
	// Match returns the sorted names of the topics in Catalog that match a pattern
	// and that the member may see. An error means that the pattern is invalid. The
	// coordinator holds no lock while it calls Match. Nil matches nothing.
	Match func(pattern string) ([]string, error)
}

// ConsumerHeartbeatResult is the response to a heartbeat. With a code other than
// None, only Message is set.
type ConsumerHeartbeatResult struct {
	Code              Code
	Message           string
	MemberID          string
	Epoch             int32
	HeartbeatInterval time.Duration
	// Assignment is nil if it is unchanged.
	Assignment []TopicPartitions
}

// TopicPartitions lists partitions of one topic. Requests leave out the name.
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
	// Partitions lets a member with an older epoch commit offsets of partitions that
	// it has owned since that epoch (KIP-1251).
	Partitions []Partition
	// ClassicOnly marks a request whose version predates member epochs.
	ClassicOnly bool
}

// Topic is a topic whose partitions can be assigned.
type Topic struct {
	Name       string
	ID         uuid.UUID
	Partitions int32
}

// Catalog is an immutable list of all topics.
type Catalog struct {
	// Version is positive and grows whenever Topics changes.
	Version uint64
	Topics  []Topic // sorted by name
}

// Find returns the topic with a name.
func (c *Catalog) Find(name string) (Topic, bool) {
	i, ok := slices.BinarySearchFunc(c.Topics, name, func(t Topic, name string) int { return strings.Compare(t.Name, name) })
	if !ok {
		return Topic{}, false
	}
	return c.Topics[i], true
}

// ConsumerBill is a [Bill] for descriptions of consumer groups.
type ConsumerBill struct {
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
	// Strings sums all strings of all members, including topic names. Arrays sums
	// their lists of subscribed topics, assigned topics and partitions.
	Strings, Arrays Sum
	// Topics and Partitions count the entries of all current and target assignments.
	Topics, Partitions int
}

// ConsumerDescription describes a consumer group. Any other group has the state
// Dead, and only Group and Type are set.
type ConsumerDescription struct {
	Group           string
	Type            string // "" if the group does not exist
	State           State
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	Members         []ConsumerMember // by member ID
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
	ClientID   string // "" unless client identities are retained
	ClientHost string
	Topics     []string
	Pattern    string
	Classic    bool // the member uses the classic protocol
	// Assignment includes the partitions that the member still has to revoke.
	Assignment []TopicPartitions
	Target     []TopicPartitions
}
