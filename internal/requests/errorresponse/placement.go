package errorresponse

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// placement says where an error goes in a response that has error codes at several levels. Clients
// ignore or mistake an error at another level than Kafka's.
type placement int

const (
	// outermost is the top level if the version has a code there, and otherwise the first level of entries that has one.
	outermost placement = iota
	// innermost is each partition or topic that the request names. If it names none, it is the level above.
	innermost
	// everyLevel is both the top level and each partition or topic.
	everyLevel
	// nowhere means that the client would take any response for a success.
	nowhere
)

var (
	// fetchErrors are the errors that concern a whole Fetch request.
	fetchErrors = []int16{kerr.FetchSessionIDNotFound.Code, kerr.InvalidFetchSessionEpoch.Code, kerr.FetchSessionTopicIDError.Code}
	// shareErrors are the errors that concern a whole ShareFetch or ShareAcknowledge request.
	shareErrors = []int16{
		kerr.ShareSessionNotFound.Code, kerr.InvalidShareSessionEpoch.Code, kerr.ShareSessionLimitReached.Code,
		kerr.GroupAuthorizationFailed.Code, kerr.InvalidRequest.Code, kerr.UnsupportedVersion.Code,
	}
	// offsetErrors are the errors of OffsetFetch that concern a partition, and not its group.
	offsetErrors = []int16{
		kerr.UnstableOffsetCommit.Code, kerr.TopicAuthorizationFailed.Code, kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code,
	}
)

// placementOf returns where Kafka reports an error for a request.
func placementOf(req kmsg.Request, code int16) placement {
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		if !slices.Contains(fetchErrors, code) {
			return innermost
		}
	case *kmsg.ShareFetchRequest:
		if !slices.Contains(shareErrors, code) {
			return onEach(req.Topics)
		}
	case *kmsg.ShareAcknowledgeRequest:
		if !slices.Contains(shareErrors, code) {
			return innermost
		}
	case *kmsg.OffsetFetchRequest:
		if slices.Contains(offsetErrors, code) {
			return innermost
		}
	case *kmsg.MetadataRequest:
		if code == kerr.RebootstrapRequired.Code && encodesCode(req) { // Java reads no other error at the top level
			return everyLevel
		}
		return onEach(req.Topics)
	case *kmsg.DescribeTopicPartitionsRequest:
		return onEach(req.Topics)
	case *kmsg.AlterPartitionAssignmentsRequest:
		return everyLevel
	case *kmsg.ElectLeadersRequest:
		if req.Topics == nil && !encodesCode(req) {
			return nowhere
		}
		return everyLevel
	case *kmsg.DescribeLogDirsRequest:
		// In the versions without a top-level code, an empty response means that access is denied.
		if len(req.Topics) == 0 && !encodesCode(req) && code != kerr.ClusterAuthorizationFailed.Code {
			return nowhere
		}
	}
	return outermost
}

// onEach returns the placement of an error that clients look for only on the topics of a response. It is for requests
// that ask for something even if they list no topics. The response to such a request has no place for the error.
func onEach[T any](topics []T) placement {
	if len(topics) == 0 {
		return nowhere
	}
	return innermost
}
