// Package problem is the one list of what keeps clients from connecting, producing, fetching or committing.
//
// A backend reports what it knows as a [Source]. Package watchdog adds whatever keeps failing
// for any other reason, and is the [Lister]. `cluster health`, doctor, the console and the metric
// kafka_gateway_problems only present that list, so a new kind of problem needs no change there.
package problem

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// Kind is a class of problems. It is a label of the metric, so a released one keeps its name.
type Kind string

// The kinds.
const (
	DiskFull           Kind = "disk_full"
	StorageFailed      Kind = "storage_failed" // it has failed a write, or cannot be reached
	LostRecords        Kind = "lost_records"
	UnreadableRecords  Kind = "unreadable_records"
	RefusedByStorage   Kind = "refused_by_storage" // the storage works, but accepts no request for it
	NoLeader           Kind = "no_leader"          // a partition has none, or the gateways have no controller
	GatewayDown        Kind = "gateway_down"
	StorageNodeDown    Kind = "storage_node_down" // the other nodes of the storage cluster may still serve everything
	ReplicasBehind     Kind = "replicas_behind"   // on nodes of the storage cluster that respond
	FailingWrites      Kind = "failing_writes"    // for a reason that the backend does not report
	FailingReads       Kind = "failing_reads"
	FailingRequests    Kind = "failing_requests" // of groups, of transactions or of other APIs
	RefusedConnections Kind = "refused_connections"
	VolumeSaturated    Kind = "volume_saturated" // producers are slowed down, but nothing fails
	SizeLimitUnmet     Kind = "size_limit_unmet" // nothing fails until the disk is full
	DiskNotFreed       Kind = "disk_not_freed"   // a deletion is held back, because it would not be safe
	// Unknown is a gateway whose problems could not be listed. Only ClusterProblems returns it.
	Unknown Kind = "unknown"
	// UnauditedStart is a log that may have lost its first records. That is normal for a few seconds after
	// retention, so only StartProblems returns it.
	UnauditedStart Kind = "unaudited_start"
)

// Kinds are those that a gateway can have itself.
var Kinds = []Kind{
	DiskFull, StorageFailed, LostRecords, UnreadableRecords, RefusedByStorage, NoLeader, GatewayDown, FailingWrites, FailingReads,
	FailingRequests, RefusedConnections, VolumeSaturated, SizeLimitUnmet, DiskNotFreed, StorageNodeDown, ReplicasBehind,
}

// CannotJoin is the message of a GatewayDown whose process is known to run.
const CannotJoin = "is running, but cannot join the cluster"

// Cause says what is wrong, and what to do about it.
type Cause struct {
	Kind Kind `json:"kind"`
	// Message continues a sentence that begins with one subject, as in "takes no records, because …".
	Message string `json:"message"`
	Remedy  string `json:"remedy"`
}

// Absent describes a registered gateway of which the controller hears nothing.
func Absent(gateway int32) Cause {
	return Cause{
		Kind: GatewayDown, Message: "is down or cannot reach the controller",
		Remedy: fmt.Sprint("start it or see its log, or if it is gone for good, run cluster unregister ", gateway),
	}
}

// Problem is a cause with its subject.
type Problem struct {
	Cause
	// Partitions are the subject, sorted. Without any, the subject is the gateway.
	Partitions []Partition `json:"partitions,omitempty"`
	// Gateway is the node ID of the gateway that has the problem.
	Gateway int32 `json:"gateway"`
	// Since is when the problem was first seen, in any of its partitions. A restart resets it.
	Since time.Time `json:"since"`
}

// Partition names a partition.
type Partition struct {
	Topic string `json:"topic"`
	Index int32  `json:"partition"`
}

func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

// shownPartitions is the number of partitions that Subject names.
const shownPartitions = 5

// Subject names the first partitions, or the gateway.
func (p Problem) Subject() string {
	if len(p.Partitions) == 0 {
		return fmt.Sprint("gateway ", p.Gateway)
	}
	var names []string
	for _, partition := range p.Partitions[:min(len(p.Partitions), shownPartitions)] {
		names = append(names, partition.String())
	}
	if more := len(p.Partitions) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}

// Lister is a capability of the backend that the gateway's parts get; see [Of]. Its lists begin
// with the oldest problem. They name topics, so a reader needs DESCRIBE on the cluster.
type Lister interface {
	// Problems returns those of this gateway. It does not wait for the storage.
	Problems(context.Context) []Problem
	// ClusterProblems also asks the other active gateways.
	ClusterProblems(context.Context) []Problem
}

// Of returns the list of a backend, or nil if a program has built the backend itself.
func Of(b backend.Backend) Lister {
	l, _ := backend.As[Lister](b)
	return l
}

// Source is the capability of a backend to report the partitions that cannot take or serve
// records. Its methods do no I/O and wait for none, because the storage may hang.
type Source interface {
	// Outages leaves out what ends by itself within seconds, such as a failover.
	Outages() []Outage
	// KnownTopics returns the topics as they were last seen.
	KnownTopics() []backend.Topic
}

// Outage is a problem as a backend knows it.
type Outage struct {
	Cause
	// Partition is AllPartitions for all that the gateway leads.
	Partition backend.Partition
}

// AllPartitions is the subject of an outage of the whole store. No topic has its ID.
var AllPartitions backend.Partition

// Meter is the capability of a backend to tell how near its volume is to its limit.
type Meter interface {
	// Saturation returns a level from 0 to 1, and for how long the volume has been at its limit. It does no I/O.
	Saturation() (level float64, saturatedFor time.Duration)
}

// Limited is the capability of a backend to limit its size.
type Limited interface {
	// UnmetLimit returns why the backend cannot keep its limit, if it cannot. It does no I/O.
	UnmetLimit() (_ Cause, unmet bool)
}

// Clustered is the capability of a backend to report on the nodes of its storage cluster.
type Clustered interface {
	// ClusterCauses returns at most one cause of each kind. Their subject is the gateway, so that they hide no failure of
	// a partition. It does no I/O.
	ClusterCauses() []Cause
}

// Prober is the capability of a backend to test its storage.
type Prober interface {
	// ProbeWrite tests whether a partition's records could be written, and leaves nothing behind.
	ProbeWrite(context.Context, backend.Partition) error
}

// ErrUntested is returned by ProbeWrite if a write has failed, and only another real write can show whether the cause
// has ended.
var ErrUntested = errors.New("only a write can tell")

// ErrOnlyWritesFail is ErrUntested for a storage that fails writes, but responds to other calls. If the backend's
// health check fails too, the failed writes are the reason, and not a wider outage.
var ErrOnlyWritesFail = fmt.Errorf("%w: nothing else fails", ErrUntested)

// Wrap puts the [Lister] around a backend and its decorators, if it has any.
type Wrap func(b backend.Backend, decorated bool) (backend.Backend, error)
