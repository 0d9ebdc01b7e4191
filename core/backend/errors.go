package backend

import (
	"errors"
	"fmt"
)

// These are the errors that a backend returns, possibly wrapped.
var (
	// ErrUnknownTopic means that no topic has the given name or ID.
	ErrUnknownTopic = errors.New("unknown topic")
	// ErrUnknownPartition means that the topic exists but has no partition with the given
	// index.
	ErrUnknownPartition = errors.New("unknown partition")
	// ErrTopicExists means that a topic cannot be created because its name is in use.
	ErrTopicExists = errors.New("topic already exists")
	// ErrTopicCollides means that a topic cannot be created because another name differs from
	// its own only in dots and underscores; see [NewTopic.RefuseCollision].
	ErrTopicCollides = errors.New("topic collides with an existing topic")
	// ErrTooManyTopics means that the backend's limit on topics or partitions would be
	// exceeded.
	ErrTooManyTopics = errors.New("topic or partition limit reached")
	// ErrPartitionCount means that the requested partition count is invalid, such as one
	// that is not greater than the topic's current count.
	ErrPartitionCount = errors.New("the number of partitions can only be raised")
	// ErrOffsetOutOfRange means that an offset is outside the bounds of the log.
	ErrOffsetOutOfRange = errors.New("offset out of range")
	// ErrOutOfOrderSequence means that an idempotent producer's batch neither follows the
	// producer's last batch nor repeats one of its last five. It is also returned if the
	// first batch of a new epoch does not start at sequence 0.
	ErrOutOfOrderSequence = errors.New("out of order sequence number")
	// ErrInvalidProducerEpoch means that a newer epoch has fenced the producer epoch of a
	// batch or marker.
	ErrInvalidProducerEpoch = errors.New("invalid producer epoch")
	// ErrTooLarge means that a write exceeds one of the backend's size limits. For an
	// append, the limit may apply to a record or to the decompressed batch. Committed
	// offsets, group state and entries have limits of their own.
	ErrTooLarge = errors.New("too large")
	// ErrUnavailable means that the storage cannot be reached. Nothing was written.
	ErrUnavailable = errors.New("backend unavailable")
	// ErrUnreadable means that a log has records that the backend cannot read at the
	// moment. An error that matches it also matches ErrUnavailable or ErrStorage. Consumers
	// wait at those records instead of skipping them.
	ErrUnreadable = errors.New("stored records cannot be read")
	// ErrOutcomeUnknown means that the storage became unreachable during a write. The data
	// may or may not have been written.
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrInternalTopic means that a write targets an internal topic, or a name that is
	// reserved for one.
	ErrInternalTopic = errors.New("internal topics cannot be created, changed or deleted")
	// ErrStorage means that the storage has failed: for example, a disk is full or returned
	// an I/O error, or stored data is corrupt or lost.
	ErrStorage = errors.New("storage error")
)

// ConfigError reports that the backend rejects a topic config. Name is the name of the
// config, and Reason explains the rejection.
type ConfigError struct {
	Name   string
	Reason string
}

// Error returns the name of the config and the reason.
func (e *ConfigError) Error() string { return fmt.Sprintf("config %s: %s", e.Name, e.Reason) }
