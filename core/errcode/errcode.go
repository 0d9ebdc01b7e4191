// Package errcode turns the errors of a backend into Kafka error codes: the one
// place where the two meet. What a code should be depends on who reads it, so
// there is a function for each kind of request; all but −1 make stock clients
// try again.
package errcode

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
)

// ForPartition is the code of an error about the log of a partition: of Produce,
// ListOffsets, DeleteRecords, OffsetForLeaderEpoch and DescribeProducers; 0 for nil.
func ForPartition(err error) int16 {
	return code(err, kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.KafkaStorageError)
}

// ForFetch is the code of an error of Fetch; 0 for nil. It never is
// REQUEST_TIMED_OUT, which the Java consumer throws at its user.
func ForFetch(err error) int16 {
	return code(err, kerr.NotLeaderForPartition, kerr.NotLeaderForPartition, kerr.KafkaStorageError)
}

// ForOffsets is the code of an error about committed offsets, or other state of a
// coordinator; 0 for nil.
func ForOffsets(err error) int16 {
	switch {
	case errors.Is(err, backend.ErrTooLarge):
		return kerr.InvalidCommitOffsetSize.Code
	case errors.Is(err, backend.ErrNotController): // the client must look for the coordinator again
		return kerr.NotCoordinator.Code
	}
	return code(err, kerr.CoordinatorLoadInProgress, kerr.CoordinatorLoadInProgress, kerr.CoordinatorLoadInProgress)
}

// ForTopics is the code of an error about topics and configs; 0 for nil.
func ForTopics(err error) int16 {
	return code(err, kerr.NotController, kerr.RequestTimedOut, kerr.KafkaStorageError)
}

// ForLogDirs is the code of an error about where logs lie: of DescribeLogDirs and
// AlterReplicaLogDirs; 0 for nil. A store that cannot be reached reads as a
// directory that is offline.
func ForLogDirs(err error) int16 {
	if errors.Is(err, backend.ErrNotLeader) {
		return kerr.ReplicaNotAvailable.Code
	}
	return code(err, kerr.KafkaStorageError, kerr.KafkaStorageError, kerr.KafkaStorageError)
}

// ForLeaderEpoch is the code for the leader epoch that a client believes to be
// current (KIP-320); 0 if it is right, or −1 to skip the check.
func ForLeaderEpoch(believed, current int32) int16 {
	switch {
	case believed == current, believed == -1:
		return 0
	case believed > current:
		return kerr.UnknownLeaderEpoch.Code
	}
	return kerr.FencedLeaderEpoch.Code
}

// plain holds the errors that mean the same to every request.
var plain = []struct {
	err  error
	code *kerr.Error
}{
	{backend.ErrUnknownTopic, kerr.UnknownTopicOrPartition},
	{backend.ErrUnknownPartition, kerr.UnknownTopicOrPartition},
	{backend.ErrInternalTopic, kerr.InvalidTopicException},
	{backend.ErrTopicExists, kerr.TopicAlreadyExists},
	{backend.ErrTopicCollides, kerr.InvalidTopicException},
	{backend.ErrTooManyTopics, kerr.PolicyViolation},
	{backend.ErrPartitionCount, kerr.InvalidPartitions},
	{backend.ErrOffsetOutOfRange, kerr.OffsetOutOfRange},
	{backend.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber},
	{backend.ErrInvalidProducerEpoch, kerr.InvalidProducerEpoch},
	{backend.ErrInvalidTxnState, kerr.InvalidTxnState},
	{backend.ErrCoordinatorFenced, kerr.TransactionCoordinatorFenced},
	{backend.ErrTooLarge, kerr.MessageTooLarge},
	{backend.ErrMirror, kerr.NotEnoughReplicas}, // producers retry it until the topic is promoted
	{backend.ErrNotMirror, kerr.InvalidTopicException},
}

func code(err error, unavailable, unknown, storage *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	for _, p := range plain {
		if errors.Is(err, p.err) {
			return p.code.Code
		}
	}
	var refused *backend.ConfigError
	switch {
	case errors.As(err, &refused):
		return kerr.InvalidConfig.Code
	case errors.Is(err, backend.ErrUnavailable):
		return unavailable.Code
	case errors.Is(err, backend.ErrOutcomeUnknown),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return unknown.Code
	case errors.Is(err, backend.ErrStorage):
		return storage.Code
	}
	return kerr.UnknownServerError.Code
}
