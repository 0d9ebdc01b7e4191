// Package errcode maps the errors of a storage backend to the Kafka error codes that a handler puts into its
// response. Clients react differently to the same code in different APIs, so there is a function for each kind
// of request. Each returns 0 (NONE) for a nil error.
//
// # Errors that have the same code in every API
//
// These errors of package backend describe the request. Clients retry only some of their codes.
//
//	ErrUnknownTopic, ErrUnknownPartition   UNKNOWN_TOPIC_OR_PARTITION
//	ErrInternalTopic, ErrTopicCollides     INVALID_TOPIC_EXCEPTION
//	ErrTopicExists                         TOPIC_ALREADY_EXISTS
//	ErrTooManyTopics                       POLICY_VIOLATION
//	ErrPartitionCount                      INVALID_PARTITIONS
//	ErrOffsetOutOfRange                    OFFSET_OUT_OF_RANGE
//	ErrOutOfOrderSequence                  OUT_OF_ORDER_SEQUENCE_NUMBER
//	ErrInvalidProducerEpoch                INVALID_PRODUCER_EPOCH
//	ErrInvalidTxnState                     INVALID_TXN_STATE
//	ErrCoordinatorFenced                   TRANSACTION_COORDINATOR_FENCED
//	ErrTooLarge                            MESSAGE_TOO_LARGE, except in ForOffsets
//	ErrMirror                              NOT_ENOUGH_REPLICAS
//	ErrNotMirror                           INVALID_TOPIC_EXCEPTION
//	*ConfigError                           INVALID_CONFIG
//
// # Errors whose code depends on the API
//
// Each function chooses a retriable code for three failures of the backend itself:
//
//   - The backend is unavailable: [backend.ErrUnavailable].
//   - The outcome is unknown: [backend.ErrOutcomeUnknown], or the error of a context that has ended.
//   - The storage has failed: [backend.ErrStorage].
//
// Any other error becomes UNKNOWN_SERVER_ERROR (-1), which is not retriable.
package errcode

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
)

// ForPartition returns the error code for a failed operation on a partition's log, as in Produce, ListOffsets,
// DeleteRecords, OffsetForLeaderEpoch and DescribeProducers. An unavailable backend gives
// NOT_LEADER_OR_FOLLOWER, an unknown outcome REQUEST_TIMED_OUT, and a storage failure KAFKA_STORAGE_ERROR.
func ForPartition(err error) int16 {
	return code(err, kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.KafkaStorageError)
}

// ForFetch returns the error code for a partition in a Fetch response. It is like [ForPartition], but returns
// NOT_LEADER_OR_FOLLOWER instead of REQUEST_TIMED_OUT, for which the Java consumer would throw an exception to
// the application.
func ForFetch(err error) int16 {
	return code(err, kerr.NotLeaderForPartition, kerr.NotLeaderForPartition, kerr.KafkaStorageError)
}

// ForOffsets returns the error code for a failed operation on committed offsets, or on other state of a
// coordinator. An unavailable backend, an unknown outcome and a storage failure all give
// COORDINATOR_LOAD_IN_PROGRESS. [backend.ErrNotController] gives NOT_COORDINATOR, and [backend.ErrTooLarge]
// gives INVALID_COMMIT_OFFSET_SIZE.
func ForOffsets(err error) int16 {
	switch {
	case errors.Is(err, backend.ErrTooLarge):
		return kerr.InvalidCommitOffsetSize.Code
	case errors.Is(err, backend.ErrNotController): // the client must look for the coordinator again
		return kerr.NotCoordinator.Code
	}
	return code(err, kerr.CoordinatorLoadInProgress, kerr.CoordinatorLoadInProgress, kerr.CoordinatorLoadInProgress)
}

// ForTopics returns the error code for a failed operation on topics or their configs, as in CreateTopics. An
// unavailable backend gives NOT_CONTROLLER, an unknown outcome REQUEST_TIMED_OUT, and a storage failure
// KAFKA_STORAGE_ERROR.
func ForTopics(err error) int16 {
	return code(err, kerr.NotController, kerr.RequestTimedOut, kerr.KafkaStorageError)
}

// ForLogDirs returns the error code for DescribeLogDirs and AlterReplicaLogDirs. An unavailable backend, an
// unknown outcome and a storage failure all give KAFKA_STORAGE_ERROR, which clients take for an offline log
// directory. [backend.ErrNotLeader] gives REPLICA_NOT_AVAILABLE.
func ForLogDirs(err error) int16 {
	if errors.Is(err, backend.ErrNotLeader) {
		return kerr.ReplicaNotAvailable.Code
	}
	return code(err, kerr.KafkaStorageError, kerr.KafkaStorageError, kerr.KafkaStorageError)
}

// ForLeaderEpoch compares the leader epoch in a client's request, believed, with the partition's current one
// (KIP-320). It returns FENCED_LEADER_EPOCH if the client's is older, and UNKNOWN_LEADER_EPOCH if it is newer.
// It returns 0 if they are equal, or if the client has sent -1 to skip the check.
func ForLeaderEpoch(believed, current int32) int16 {
	switch {
	case believed == current, believed == -1:
		return 0
	case believed > current:
		return kerr.UnknownLeaderEpoch.Code
	}
	return kerr.FencedLeaderEpoch.Code
}

// plain lists the errors that have the same code in every API. The package comment repeats it.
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

// Reason returns what a client may be told about a backend's error, or "". An error offers such a text with the method
// ClientMessage() string. Its own text may reveal addresses or paths, and is only for the log.
func Reason(err error) string {
	type explained interface {
		error
		ClientMessage() string
	}
	if why, ok := errors.AsType[explained](err); ok {
		return why.ClientMessage()
	}
	return ""
}
