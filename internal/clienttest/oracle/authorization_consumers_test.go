//go:build clients

package oracle

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerSubject is the APIs of the consumer group protocol (KIP-848). The group has
// one member, which keeps its epoch when it rejoins.
func consumerSubject() subject {
	const group, topic = "auth-consumers", "consumers-a"
	rejoin := func() *kmsg.ConsumerGroupHeartbeatRequest {
		return &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: group, MemberID: "member", RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
	}
	keepAlive := func(*side, int16) []kmsg.Request { return []kmsg.Request{rejoin()} }
	prepare := func(*side) []kmsg.Request {
		create := createTopics(newTopic(topic, 1))
		create.Version = 7
		return []kmsg.Request{create}
	}
	member := []string{"read group " + group + ", describe topic " + topic}
	beat := func(name string, grants []string, change func(*kmsg.ConsumerGroupHeartbeatRequest)) question {
		return question{name: "ConsumerGroupHeartbeat " + name, max: 1, grants: grants, before: keepAlive, build: func(*side, int16) kmsg.Request {
			r := rejoin()
			change(r)
			return r
		}}
	}
	describe := func(*side, int16) kmsg.Request {
		return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group, "auth-none", "other"}, IncludeAuthorizedOperations: true}
	}
	sortDescribed := func(_ *side, resp kmsg.Response) {
		slices.SortFunc(resp.(*kmsg.ConsumerGroupDescribeResponse).Groups, func(a, b kmsg.ConsumerGroupDescribeResponseGroup) int {
			return strings.Compare(a.Group, b.Group)
		})
	}
	return subject{name: "Consumers", prepare: prepare, ask: []question{
		// This comes before the member joins. By then Kafka's coordinator knows the topic,
		// which would otherwise cost another epoch.
		{name: "ConsumerGroupDescribe of no group", max: 1, build: describe, capture: sortDescribed, grants: []string{"describe group auth-*"}},
		beat("that rejoins", append([]string{"read group " + group, "read topic " + topic}, member...), func(*kmsg.ConsumerGroupHeartbeatRequest) {}),
		beat("with a wrong epoch", member, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = 9 }),
		beat("of an unknown member", member, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberID, r.MemberEpoch = "nobody", 2 }),
		beat("without a subscription", member, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = nil }),
		beat("that leaves without an instance ID", member, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = -2 }),
		beat("to an unknown group", []string{"read group auth-*, describe topic *"}, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
			r.Group, r.MemberEpoch = "auth-none", 2
		}),
		{name: "ConsumerGroupDescribe", max: 1, before: keepAlive, build: describe, capture: sortDescribed,
			grants: []string{"describe group auth-*", "read group auth-*, describe topic " + topic}},
	}}
}
