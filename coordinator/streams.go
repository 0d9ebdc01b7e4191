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
// A coordinator with this capability also checks the epochs of streams members in
// CheckCommit and [ConsumerGroups.CheckFetch]. Callers must not modify the slices in its
// results.
type StreamsGroups interface {
	// StreamsHeartbeat adds, updates or removes a member and returns its tasks. It may wait
	// for the group's state to be saved. If ctx is done first, the result's code is
	// NotCoordinator.
	StreamsHeartbeat(ctx context.Context, r StreamsHeartbeatRequest) StreamsHeartbeatResult
	// DescribeStreams is like [Describer.Describe] for streams groups. It has the same
	// result order and errors.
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
	Partitions        int32 // 0 to derive the count from the source topics
	ReplicationFactor int16 // 0 or -1 for the default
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

// Endpoint is the address at which an application serves interactive queries.
type Endpoint struct {
	Host string
	Port uint16
}

// EndpointPartitions lists the source partitions of one member's tasks, without topic IDs.
type EndpointPartitions struct {
	Endpoint        Endpoint
	Active, Standby []TopicPartitions
}

// StreamsStatusCode identifies a condition of the group that is reported to a member.
type StreamsStatusCode int8

// These status codes have the same values as in the Kafka protocol.
const (
	StaleTopology StreamsStatusCode = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

// StreamsStatus is a status code with a human-readable explanation.
type StreamsStatus struct {
	Code   StreamsStatusCode
	Detail string
}

// StreamsHeartbeatRequest holds the parameters of a StreamsGroupHeartbeat request. Except
// in a join request, a nil field means that the value is unchanged.
type StreamsHeartbeatRequest struct {
	Group            string
	MemberID         string
	Epoch            int32
	InstanceID       *string
	RackID           *string
	ClientID         string
	ClientHost       string
	RebalanceTimeout time.Duration   // negative if unchanged
	Topology         *Topology       // set only in a join request
	Owned            *TaskAssignment // the tasks that the member is running
	// ProcessID is shared by the members that run in one instance of the application.
	// It is read only from a join request.
	ProcessID *string
	Endpoint  *Endpoint
	// EndpointEpoch is the endpoint epoch from the last result that the member received.
	EndpointEpoch  int32
	Tags           []KeyValue
	TaskOffsets    []TaskOffset
	TaskEndOffsets []TaskOffset
	// Shutdown asks all members to stop.
	Shutdown bool

	// Catalog lists the cluster's topics. It is nil if they cannot be read at the moment,
	// in which case the group uses the topics that it already knows.
	Catalog *Catalog
}

// StreamsHeartbeatResult is the result of a StreamsHeartbeat. If Code is not None, the only
// other field that is set is Message.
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
	Assignment *TaskAssignment
	// EndpointEpoch is the version of the group's list of endpoints.
	EndpointEpoch int32
	// Endpoints is nil if the member already has the current list.
	Endpoints []EndpointPartitions
	// MissingTopics holds the internal topics that the caller should create.
	MissingTopics []InternalTopic
}

// StreamsDescription describes a streams group. If the group has another type or does not
// exist, State is Dead and only Group and Type are set.
type StreamsDescription struct {
	Group           string
	Type            string // empty if the group does not exist
	State           State
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	// Topology includes the partition counts of its internal topics once all topics
	// exist with the right counts.
	Topology Topology
	Members  []StreamsMember // sorted by member ID
}

// StreamsMember describes a member of a streams group.
type StreamsMember struct {
	MemberID       string
	InstanceID     *string
	RackID         *string
	Epoch          int32
	ClientID       string // empty unless Config.RetainClientIdentity is in effect
	ClientHost     string
	TopologyEpoch  int32
	ProcessID      string
	Endpoint       *Endpoint
	Tags           []KeyValue
	TaskOffsets    []TaskOffset
	TaskEndOffsets []TaskOffset
	// Assignment does not include the tasks that the member still has to revoke.
	Assignment TaskAssignment
	Target     TaskAssignment // the tasks that the assignor has chosen for the member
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
