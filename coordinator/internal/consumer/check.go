package consumer

import (
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// Check validates a ConsumerGroupHeartbeat request, and returns the zero Response if it is
// valid. Check needs no group, so none is created for an invalid request. Where Kafka has
// the same check, the error message is Kafka's.
func Check(env *Env, r coordinator.ConsumerHeartbeatRequest) Response {
	if problem := validateFields(r); problem != "" {
		return refuse(coordinator.InvalidRequest, "%s", problem)
	}
	if len(r.Group) > codec.MaxString {
		return refuse(coordinator.InvalidGroupID, "GroupId is longer than %d bytes.", codec.MaxString)
	}
	size, longest := 0, 0
	for _, list := range [][]string{r.Topics, {r.MemberID, machine.ValueOr(r.InstanceID, ""), machine.ValueOr(r.RackID, ""), machine.ValueOr(r.Pattern, "")}} {
		for _, s := range list {
			size, longest = size+len(s), max(longest, len(s))
		}
	}
	switch {
	case longest > codec.MaxString:
		return refuse(coordinator.InvalidRequest, "An ID, topic name or regular expression is longer than %d bytes.", codec.MaxString)
	case size > env.Config.MaxMemberBytes:
		return refuse(coordinator.InvalidRequest, "The member's IDs and subscription exceed groups.max_member_bytes (%d).", env.Config.MaxMemberBytes)
	case r.Assignor != nil && env.Assignors[*r.Assignor] == nil:
		return refuse(coordinator.UnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.",
			*r.Assignor, strings.Join(slices.Sorted(maps.Keys(env.Assignors)), ", "))
	}
	return Response{}
}

// validateFields returns what is wrong with the fields of a request, or "".
func validateFields(r coordinator.ConsumerHeartbeatRequest) string {
	joins := r.Epoch == coordinator.JoinEpoch
	// IsBlank is false for nil, so a request may omit the instance ID and the rack ID.
	switch {
	case !joins && machine.IsBlank(&r.MemberID):
		return "MemberId can't be empty."
	case machine.IsBlank(&r.Group):
		return "GroupId can't be empty."
	case machine.IsBlank(r.InstanceID):
		return "InstanceId can't be empty."
	case machine.IsBlank(r.RackID):
		return "RackId can't be empty."
	case joins && r.RebalanceTimeout < 0:
		return "RebalanceTimeoutMs must be provided in first request."
	case joins && (r.Owned == nil || len(r.Owned) > 0):
		return "TopicPartitions must be empty when (re-)joining."
	case joins && r.Topics == nil && r.Pattern == nil:
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case r.Epoch < coordinator.StaticLeaveEpoch:
		return "MemberEpoch is invalid."
	}
	return ""
}

// InvalidPattern returns the response to a pattern that does not compile.
func InvalidPattern(pattern string, err error) Response {
	return refuse(coordinator.InvalidRegularExpression, "SubscribedTopicRegex `%s` is not a valid regular expression: %v.", pattern, err)
}

// refuse returns an error response with a formatted message.
func refuse(code coordinator.Code, format string, args ...any) Response {
	return responseOf(machine.Refuse(code, format, args...))
}

// responseOf converts an error from package machine, the code that all group types share.
func responseOf(o machine.Outcome) Response {
	var r Response
	r.Code, r.Message = o.Code, o.Message
	return r
}
