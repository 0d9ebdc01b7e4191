package driver

import (
	"context"
	"math"
	"strings"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// Topics manages streams and topics. IsMissing is true for the error of a request that
// names a missing stream or topic.
type Topics interface {
	// EnsureStream creates a stream if it is missing, and returns it.
	EnsureStream(ctx context.Context, name string) (iggcon.Stream, error)
	// Topics lists the topics of a stream. The list of a missing stream may be empty
	// instead of an error.
	Topics(ctx context.Context, stream string) ([]TopicInfo, error)
	// Topic describes a topic and its partitions, which are numbered from 0.
	Topic(ctx context.Context, t Topic) (TopicDetails, error)
	// CreateTopic creates a topic with any number of partitions. If it cannot create
	// all of them, it deletes the topic again. An existing topic has code 2013.
	CreateTopic(ctx context.Context, t Topic, s TopicSettings) error
	// UpdateTopic changes a topic's retention and keeps its other settings.
	UpdateTopic(ctx context.Context, t Topic, r Retention) error
	// AddPartitions adds any number of partitions. After an error, some may exist.
	AddPartitions(ctx context.Context, t Topic, count uint32) error
	// DeleteTopic deletes a topic with its messages.
	DeleteTopic(ctx context.Context, t Topic) error
}

// Topic names a topic of a stream.
type Topic struct {
	Stream, Name string
	// Created tells topics of the same name apart, for a driver with Capabilities.Incarnations. If it is the topic's
	// CreatedAt, a later topic of that name counts as missing. 0 means whichever topic has the name.
	Created uint64
}

// StagedPrefix begins the name that a topic has until it is ready. No Kafka topic can have such a name.
const StagedPrefix = "kafka-gateway new "

// IsStaged reports whether a topic has a temporary name. Such a topic is either being created, or was left by a
// failed creation. In the second case, the next creation in its stream deletes it.
func IsStaged(name string) bool { return strings.HasPrefix(name, StagedPrefix) }

// Unlimited is the MaxSize of a topic without a size limit.
const Unlimited = math.MaxUint64

// Retention says when the server deletes a topic's oldest segments.
type Retention struct {
	// Expiry is in microseconds. iggcon.IggyExpiryNeverExpire disables it.
	Expiry iggcon.Duration
	// MaxSize is the size in bytes of all partitions together, or Unlimited. It is
	// never 0 in a request. A driver raises it to TopicInfo.MinSize.
	MaxSize uint64
}

// KeepAll is the Retention that deletes nothing.
var KeepAll = Retention{Expiry: iggcon.IggyExpiryNeverExpire, MaxSize: Unlimited}

// TopicSettings are the settings of a new topic.
type TopicSettings struct {
	Partitions uint32
	Retention
	// Durability cannot be changed later. A driver without
	// Capabilities.TopicDurability ignores it.
	Durability Durability
	// SmallSends says that most sends have a few bytes, and that their time matters. It leaves the durability as it is.
	SmallSends bool
	// SyncOffsets makes consumer offsets survive a power failure, if the server offers that. It cannot be changed later.
	SyncOffsets bool
	// SegmentSize is the preferred size of a segment in bytes. The driver adjusts it to
	// the server's limits, or ignores it. With 0 the driver chooses.
	SegmentSize uint64
	// MaxSegmentSize limits the driver's choice of a segment size, unless it is 0.
	MaxSegmentSize uint64
	// Replicas is the number of nodes that store each partition, or 0 for all. A driver
	// without Capabilities.TopicReplicas ignores it.
	Replicas int16
}

// TopicInfo describes a topic.
type TopicInfo struct {
	iggcon.Topic
	Durability Durability
	// UnsyncedOffsets is true if the server offers TopicSettings.SyncOffsets, and the topic lacks it.
	UnsyncedOffsets bool
	// SegmentSize is the size of a segment in bytes, or 0 if it is unknown.
	SegmentSize uint64
	// MinSize is the smallest Retention.MaxSize that the server accepts for this topic,
	// or 0 if it accepts any.
	MinSize uint64
	// Replicas is the number of nodes that store each partition, or 0 if the server does not say.
	Replicas int16
	// PartialCounts is true in a list of topics if Size and MessagesCount may lack the partitions
	// that the responding node does not store.
	PartialCounts bool
}

// SameTopic reports whether two descriptions of a topic are equal. It ignores the SDK's maps of options, which no driver
// fills.
func SameTopic(a, b iggcon.Topic) bool {
	return a.Id == b.Id && a.CreatedAt == b.CreatedAt && a.Name == b.Name && a.PartitionsCount == b.PartitionsCount &&
		a.Size == b.Size && a.MessagesCount == b.MessagesCount &&
		a.MessageExpiry == b.MessageExpiry && a.MaxTopicSize == b.MaxTopicSize && a.CompressionAlgorithm == b.CompressionAlgorithm
}

// TopicDetails describes a topic and its partitions.
type TopicDetails struct {
	TopicInfo
	Partitions []iggcon.PartitionContract
}

// Durability says what a message has survived once the server has acknowledged it.
// Higher values are safer.
type Durability uint8

const (
	// DurabilityUnknown is reported if the server's own configuration decides.
	DurabilityUnknown Durability = iota
	// DurabilityBuffered messages may be only in the server's memory. Killing the
	// server loses them.
	DurabilityBuffered
	// DurabilityWritten messages survive kill -9 of the server, but not a power loss.
	DurabilityWritten
	// DurabilitySynced messages survive a power loss.
	DurabilitySynced
)
