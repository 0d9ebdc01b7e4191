//go:build clients

package oracle

import "github.com/twmb/franz-go/pkg/kmsg"

// streamsGroupSubject is the APIs of the streams group protocol (KIP-1071). The described
// group has one member, which keeps its epoch when it rejoins.
func streamsGroupSubject() subject {
	const group, topic = "auth-streams", "streams-a"
	stateless := subtopology{SubtopologyID: "0", SourceTopics: []string{topic}}
	rejoin := func(*side, int16) kmsg.Request { return streamsJoin(group, "member", stateless) }
	keepAlive := func(s *side, v int16) []kmsg.Request { return []kmsg.Request{rejoin(s, v)} }
	prepare := func(*side) []kmsg.Request {
		create := createTopics(newTopic(topic, 1))
		create.Version = 7
		return []kmsg.Request{undelayed(group), create}
	}
	describe := func(*side, int16) kmsg.Request {
		return &kmsg.StreamsGroupDescribeRequest{Groups: []string{group, "auth-none", "other"}, IncludeAuthorizedOperations: true}
	}
	needsTopic := func(s *side, _ int16) kmsg.Request {
		stateful := stateless
		stateful.StateChangelogTopics = []kmsg.TopicInfo{{Topic: s.attempt("streams-changelog")}}
		return streamsJoin(s.attempt(group), "member", stateful)
	}
	const member = "read group auth-*, describe topic streams-*"
	return subject{name: "StreamsGroups", prepare: prepare, ask: []question{
		// This comes before the member joins, so that Kafka's coordinator knows the topic by then.
		{name: "StreamsGroupDescribe of no group", max: 1, build: describe, capture: sortStreamsGroups, grants: []string{"describe group auth-*"}},
		{name: "StreamsGroupHeartbeat with a missing topic", min: 1, max: 1, build: needsTopic,
			grants: []string{"read group auth-*", member, member + ", create topic streams-*", member + ", create cluster"}},
		{name: "StreamsGroupDescribe", max: 1, before: keepAlive, build: describe, capture: sortStreamsGroups,
			grants: []string{"describe group auth-*", member}},
	}}
}
