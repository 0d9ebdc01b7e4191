package coordinator

import (
	"errors"
	"fmt"
)

// ErrTooLarge means that the requested group descriptions exceed the caller's response size limit.
var ErrTooLarge = errors.New("response exceeds the size limit")

// Code is a Kafka error code, where 0 means success. Codes are a normal part of the group
// protocol, so they are returned as values rather than as Go errors.
type Code int16

// These are the error codes that a coordinator returns.
const (
	UnknownServerError        Code = -1
	None                      Code = 0
	CoordinatorLoadInProgress Code = 14
	CoordinatorNotAvailable   Code = 15
	NotCoordinator            Code = 16
	IllegalGeneration         Code = 22
	InconsistentGroupProtocol Code = 23
	InvalidGroupID            Code = 24
	UnknownMemberID           Code = 25
	InvalidSessionTimeout     Code = 26
	RebalanceInProgress       Code = 27
	UnsupportedVersion        Code = 35
	InvalidRequest            Code = 42
	NonEmptyGroup             Code = 68
	GroupIDNotFound           Code = 69
	MemberIDRequired          Code = 79
	GroupMaxSizeReached       Code = 81
	FencedInstanceID          Code = 82
	FencedMemberEpoch         Code = 110
	UnreleasedInstanceID      Code = 111
	UnsupportedAssignor       Code = 112
	StaleMemberEpoch          Code = 113
	InvalidRegularExpression  Code = 128
	StreamsInvalidTopology    Code = 130
)

var codeNames = map[Code]string{
	None: "NONE", CoordinatorLoadInProgress: "COORDINATOR_LOAD_IN_PROGRESS", NonEmptyGroup: "NON_EMPTY_GROUP",
	CoordinatorNotAvailable: "COORDINATOR_NOT_AVAILABLE", NotCoordinator: "NOT_COORDINATOR",
	IllegalGeneration: "ILLEGAL_GENERATION", InconsistentGroupProtocol: "INCONSISTENT_GROUP_PROTOCOL",
	InvalidGroupID: "INVALID_GROUP_ID", UnknownMemberID: "UNKNOWN_MEMBER_ID",
	InvalidSessionTimeout: "INVALID_SESSION_TIMEOUT", RebalanceInProgress: "REBALANCE_IN_PROGRESS",
	InvalidRequest: "INVALID_REQUEST", GroupIDNotFound: "GROUP_ID_NOT_FOUND", MemberIDRequired: "MEMBER_ID_REQUIRED",
	GroupMaxSizeReached: "GROUP_MAX_SIZE_REACHED", FencedInstanceID: "FENCED_INSTANCE_ID",
	UnknownServerError: "UNKNOWN_SERVER_ERROR", UnsupportedVersion: "UNSUPPORTED_VERSION",
	FencedMemberEpoch: "FENCED_MEMBER_EPOCH", UnreleasedInstanceID: "UNRELEASED_INSTANCE_ID",
	UnsupportedAssignor: "UNSUPPORTED_ASSIGNOR", StaleMemberEpoch: "STALE_MEMBER_EPOCH",
	InvalidRegularExpression: "INVALID_REGULAR_EXPRESSION", StreamsInvalidTopology: "STREAMS_INVALID_TOPOLOGY",
}

// String returns Kafka's name for the code, or "code N" if the code is not listed here.
func (c Code) String() string {
	if name, ok := codeNames[c]; ok {
		return name
	}
	return fmt.Sprintf("code %d", int16(c))
}
