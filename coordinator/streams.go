package coordinator

import (
	"context"
	"time"
)

// TypeStreams is the type of a streams group (KIP-1071).
const TypeStreams = "streams"

// NotReady is the state of a streams group whose topics are missing or have the wrong
// partition counts.
const NotReady State = "NotReady"

// StreamsGroups is the optional capability to serve the streams group protocol
// (KIP-1071). Callers find it with [As]. Without it, the gateway does not advertise
// StreamsGroupHeartbeat and StreamsGroupDescribe.
//
// Such a coordinator also checks the epochs of streams members in CheckCommit and
// [ConsumerGroups.CheckFetch]. Callers must not change the slices in its results.
type StreamsGroups interface {
	// StreamsHeartbeat joins, updates or removes a member and returns its tasks. It may
	// wait for the group's state to be saved. If ctx ends first, the result's code is
	// NotCoordinator.
	StreamsHeartbeat(ctx context.Context, r StreamsHeartbeatRequest) StreamsHeartbeatResult
	// DescribeStreams is [Describer.Describe] for streams groups, with the same order
	// and errors.
	DescribeStreams(ctx context.Context, ids []string, b Budget) ([]StreamsDescription, error)
}

// Topology lists the topics of a Kafka Streams application.
type Topology struct {
	Epoch         int32
	Subtopologies []Subtopology
}

// Subtopology is a part of a topology. It has one task for each partition of its
// largest source topic.
type Subtopology struct {
	ID                 string
	Sources            []string
	RepartitionSources []InternalTopic
	RepartitionSinks   []string
	Changelogs         []InternalTopic
	// Copartitioned holds sets of source and repartition source topics that must have
	// the same number of partitions.
	Copartitioned [][]string
}

// InternalTopic is a topic that the gateway creates for an application.
type InternalTopic struct {
	Name              string
	Partitions        int32 // 0: derived from the source topics
	ReplicationFactor int16 // 0 or −1: the default
	Configs           []KeyValue
}

// KeyValue is a topic config or a client tag.
type KeyValue struct{ Key, Value string }

// Tasks lists tasks of one subtopology.
type Tasks struct {
	Subtopology string
	Partitions  []int32
}

// TaskAssignment lists a member's tasks by role. The built-in coordinators assign no
// warm-up tasks.
type TaskAssignment struct{ Active, Standby, Warmup []Tasks }

// TaskOffset is the sum of the offsets of a task's changelogs.
type TaskOffset struct {
	Subtopology string
	Partition   int32
	Offset      int64
}

// Endpoint is where an application serves interactive queries.
type Endpoint struct {
	Host string
	Port uint16
}

// EndpointPartitions lists the source partitions of one member's tasks, without topic IDs.
type EndpointPartitions struct {
	Endpoint        Endpoint
	Active, Standby []TopicPartitions
}

// StreamsStatusCode identifies a condition that a member should know about.
type StreamsStatusCode int8

// The status codes, with the numbers of the protocol.
const (
	StaleTopology StreamsStatusCode = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

// StreamsStatus is a condition with its explanation.
type StreamsStatus struct {
	Code   StreamsStatusCode
	Detail string
}

// StreamsHeartbeatRequest is one heartbeat. A nil field means "unchanged", except in
// a request that joins.
type StreamsHeartbeatRequest struct {
	Group            string
	MemberID         string
	Epoch            int32
	InstanceID       *string
	RackID           *string
	ClientID         string
	ClientHost       string
	RebalanceTimeout time.Duration // negative: unchanged
	Topology         *Topology     // only in a request that joins
	Owned            *TaskAssignment
	// ProcessID is shared by the members that run in one instance of the application.
	// It counts only in a request that joins.
	ProcessID *string
	Endpoint  *Endpoint
	// EndpointEpoch is that of the last result that the member has seen.
	EndpointEpoch  int32
	Tags           []KeyValue
	TaskOffsets    []TaskOffset
	TaskEndOffsets []TaskOffset
	// Shutdown asks all members to stop.
	Shutdown bool

	// Catalog lists the cluster's topics. It is nil while they cannot be read; the
	// group then continues with the topics that it knows.
	Catalog *Catalog
}

// StreamsHeartbeatResult is the response to a heartbeat. With a code other than None,
// only Message is set.
type StreamsHeartbeatResult struct {
	Code                  Code
	Message               string
	MemberID              string
	Epoch                 int32
	HeartbeatInterval     time.Duration
	TaskOffsetInterval    time.Duration
	AcceptableRecoveryLag int64
	Statuses              []StreamsStatus
	// Assignment is nil if it is unchanged.
	Assignment    *TaskAssignment
	EndpointEpoch int32
	// Endpoints is nil if the request had the current EndpointEpoch.
	Endpoints []EndpointPartitions
	// MissingTopics holds the internal topics that the caller should create.
	MissingTopics []InternalTopic
}

// StreamsDescription describes a streams group. Any other group has the state Dead,
// and only Group and Type are set.
type StreamsDescription struct {
	Group           string
	Type            string // "" if the group does not exist
	State           State
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	// Topology has the partition counts of its internal topics once they are all known.
	Topology Topology
	Members  []StreamsMember // by member ID
}

// StreamsMember describes a member of a streams group.
type StreamsMember struct {
	MemberID       string
	InstanceID     *string
	RackID         *string
	Epoch          int32
	ClientID       string // "" unless client identities are retained
	ClientHost     string
	TopologyEpoch  int32
	ProcessID      string
	Endpoint       *Endpoint
	Tags           []KeyValue
	TaskOffsets    []TaskOffset
	TaskEndOffsets []TaskOffset
	// Assignment does not include the tasks that the member still has to revoke.
	Assignment TaskAssignment
	Target     TaskAssignment
}

// Topics returns the name of every topic in a topology. Names may repeat.
func (t Topology) Topics() []string {
	var names []string
	for _, s := range t.Subtopologies {
		names = append(append(names, s.Sources...), s.RepartitionSinks...)
		for _, topics := range [][]InternalTopic{s.RepartitionSources, s.Changelogs} {
			for _, topic := range topics {
				names = append(names, topic.Name)
			}
		}
	}
	return names
}
