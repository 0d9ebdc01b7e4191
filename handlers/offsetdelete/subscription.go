package offsetdelete

import (
	"context"
	"math"
	"slices"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
)

// This file finds the topics to which a group's members subscribe, for each type of group.
// OffsetDelete must not delete the offsets of those topics.

// consumerProtocol is the protocol type of groups whose members' metadata are
// ConsumerProtocolSubscription.
const consumerProtocol = "consumer"

// memberMemory is the memory for one described member, in bytes.
const memberMemory = int64(unsafe.Sizeof(coordinator.MemberDescription{}))

// subscribedFunc reports whether a group subscribes to the named topic of the request. A nil
// function means that the group subscribes to nothing.
type subscribedFunc func(name string) bool

// subscribedTopics records, for each topic of a request, whether a member subscribes to it. The values
// are pointers because assigning to a map entry would replace its key with a string that
// aliases the member's metadata.
type subscribedTopics map[string]*bool

// subscriptions returns which topics of a request the group's members subscribe to. If that is
// unknown, for example before a protocol is chosen, every topic counts as subscribed.
func subscriptions(group *coordinator.Description, req *kmsg.OffsetDeleteRequest) subscribedFunc {
	topics := make(subscribedTopics, len(req.Topics))
	for i := range req.Topics {
		topics[req.Topics[i].Topic] = new(bool)
	}
	allParsed := group.Protocol != ""
	for i := 0; allParsed && i < len(group.Members); i++ {
		allParsed = topics.markFrom(group.Members[i].Metadata)
	}
	return func(name string) bool { return !allParsed || *topics[name] }
}

// markFrom marks the topics in a member's subscription metadata, and reports false if the metadata
// cannot be parsed. It copies and retains nothing, because the metadata comes from another client
// and may be large.
//
// The layout is a version, which is ignored, the topics and the user data. The fields that
// later versions add concern assignments.
func (t subscribedTopics) markFrom(metadata []byte) bool {
	r := kbin.Reader{Src: metadata}
	r.Int16() // skip the version
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		if marked := t[r.UnsafeString()]; marked != nil && r.Ok() {
			*marked = true
		}
	}
	r.NullableBytes() // skip the user data
	return r.Ok()
}

// consumerSubscriptions returns the subscribed topics of a consumer group (KIP-848), which the
// coordinator knows. It may instead return a Kafka error code for the whole request, or an error
// that closes the connection.
func (d deleter) consumerSubscriptions(ctx context.Context, call handler.Call, req *kmsg.OffsetDeleteRequest) (subscribedFunc, int16, error) {
	groups, ok := coordinator.As[coordinator.ConsumerGroups](d.groups)
	// If a plugin wraps the coordinator and hides the subscriptions, no deletion is safe.
	if !ok {
		return nil, kerr.NonEmptyGroup.Code, nil
	}
	// Describe the group, with no size limit. Price estimates the size in bytes, with 4 for each
	// partition index. The coordinator passes the estimate to Reserve, which charges it to the memory
	// budget.
	found, err := groups.DescribeConsumers(ctx, []string{req.Group}, coordinator.DescribeConsumersBudget{
		Limit: math.MaxInt64,
		Price: func(l coordinator.ConsumerLengths) int64 {
			return int64(l.Members+l.Topics)*topicMemory + 4*int64(l.Partitions)
		},
		Reserve: call.Reserve,
	})
	if err != nil {
		return nil, 0, err
	}
	if found[0].Type == coordinator.TypeClassic { // the group has just changed its type; the client retries
		return nil, kerr.CoordinatorLoadInProgress.Code, nil
	}
	return containedIn(found[0].Topics), 0, nil
}

// streamsSubscriptions returns the topics that a streams group reads. Its results have the same
// meaning as those of consumerSubscriptions.
func (d deleter) streamsSubscriptions(ctx context.Context, req *kmsg.OffsetDeleteRequest) (subscribedFunc, int16, error) {
	groups, ok := coordinator.As[coordinator.Subscriptions](d.groups)
	// If a plugin wraps the coordinator and hides the subscriptions, no deletion is safe.
	if !ok {
		return nil, kerr.NonEmptyGroup.Code, nil
	}
	return containedIn(groups.SubscribedTopics(ctx, req.Group)), 0, nil
}

// containedIn returns a function that reports whether a topic is in a sorted list.
func containedIn(names []string) subscribedFunc {
	return func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	}
}
