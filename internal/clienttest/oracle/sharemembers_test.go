//go:build clients

package oracle

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
)

// shareMemberSteps compare the membership of a share group, what the other group APIs make
// of one, and group configs. The member's topic does not exist, because Kafka assigns a new
// partition only after an unknown time.
func shareMemberSteps() []step {
	const group, consumers, topic = "oracle-share", "oracle-share-consumers", "oracle-share-offsets"
	var steps []step
	add := func(name string, min, max int16, build func(s *side, v int16) kmsg.Request) {
		steps = append(steps, step{name: name, min: min, max: max, build: build})
	}
	send := func(name string, version int16, r kmsg.Request) {
		add(name, version, version, func(*side, int16) kmsg.Request { return r })
	}
	// The memory coordinator starts a group at a random epoch.
	learnEpoch := func(s *side, resp kmsg.Response) {
		switch r := resp.(type) {
		case *kmsg.ShareGroupHeartbeatResponse:
			if r.MemberEpoch > 0 {
				s.vars["share epoch"], r.MemberEpoch = r.MemberEpoch, 1
			}
			if r.ErrorCode == kerr.FencedMemberEpoch.Code {
				*r.ErrorMessage = regexp.MustCompile(`\d+`).ReplaceAllString(*r.ErrorMessage, "N")
			}
		case *kmsg.ConsumerGroupHeartbeatResponse:
			r.MemberEpoch = min(r.MemberEpoch, 1)
		case *kmsg.ShareGroupDescribeResponse:
			slices.SortFunc(r.Groups, func(a, b kmsg.ShareGroupDescribeResponseGroup) int { return strings.Compare(a.GroupID, b.GroupID) })
			epoch, _ := s.vars["share epoch"].(int32)
			for i := range r.Groups {
				if g := &r.Groups[i]; len(g.Members) > 0 {
					g.GroupEpoch, g.AssignmentEpoch, g.Members[0].MemberEpoch = g.GroupEpoch-epoch, g.AssignmentEpoch-epoch, g.Members[0].MemberEpoch-epoch
				}
			}
		}
	}
	beat := func(name string, change func(*kmsg.ShareGroupHeartbeatRequest)) {
		add(name, 1, 1, func(s *side, _ int16) kmsg.Request {
			epoch, _ := s.vars["share epoch"].(int32)
			r := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "member", MemberEpoch: epoch}
			change(r)
			return r
		})
	}
	type request = kmsg.ShareGroupHeartbeatRequest
	topics := []string{"oracle-nobody"}
	joinConsumers := func(id string, epoch int32) kmsg.Request {
		return &kmsg.ConsumerGroupHeartbeatRequest{
			Group: id, MemberID: "consumer", MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: topics,
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
	}

	send("create a topic", 4, createTopics(newTopic(topic, 1)))
	beat("join without topics", func(*request) {})
	beat("join with no topics", func(r *request) { r.SubscribedTopicNames = []string{} })
	beat("join", func(r *request) { r.SubscribedTopicNames, r.RackID = topics, new("rack") })
	beat("heartbeat", func(*request) {})
	beat("heartbeat with topics", func(r *request) { r.SubscribedTopicNames = topics })
	beat("rejoin", func(r *request) { r.MemberEpoch, r.SubscribedTopicNames, r.RackID = 0, topics, new("rack") })
	beat("greater epoch", func(r *request) { r.MemberEpoch++ })
	beat("smaller epoch", func(r *request) { r.MemberEpoch-- })
	beat("static leave", func(r *request) { r.MemberEpoch = -2 })
	beat("no group ID", func(r *request) { r.GroupID = "" })
	beat("no member ID", func(r *request) { r.MemberID = "" })
	beat("long member ID", func(r *request) { r.MemberID = strings.Repeat("m", 40) })
	beat("empty rack", func(r *request) { r.RackID = new("") })
	beat("unknown member", func(r *request) { r.MemberID = "nobody" })
	beat("unknown member leaves", func(r *request) { r.MemberID, r.MemberEpoch = "nobody", -1 })
	beat("unknown group", func(r *request) { r.GroupID = "oracle-absent" })
	send("a consumer joins another group", 1, joinConsumers(consumers, 0))
	beat("join a consumer group", func(r *request) { r.GroupID, r.MemberEpoch, r.SubscribedTopicNames = consumers, 0, topics })
	beat("leave a consumer group", func(r *request) { r.GroupID, r.MemberEpoch = consumers, -1 })
	send("describe", 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group, consumers, "oracle-absent", ""}})
	send("list", 5, &kmsg.ListGroupsRequest{TypesFilter: []string{"Share"}, StatesFilter: []string{"stable"}})

	send("ConsumerGroupHeartbeat joins", 1, joinConsumers(group, 0))
	send("ConsumerGroupHeartbeat", 1, joinConsumers(group, 1))
	send("ConsumerGroupDescribe", 1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}})
	add("JoinGroup", 9, 9, func(*side, int16) kmsg.Request { return join(group, "", "range") })
	add("JoinGroup again", 9, 9, func(*side, int16) kmsg.Request { return join(group, "member", "range") })
	add("SyncGroup", 5, 5, func(*side, int16) kmsg.Request { return syncGroup(group, "member", 1) })
	add("Heartbeat", 4, 4, func(*side, int16) kmsg.Request { return heartbeat(group, "member", 1) })
	add("LeaveGroup", 2, 5, func(_ *side, v int16) kmsg.Request { return leave(v, group, "member") })
	add("DescribeGroups", 5, 6, func(*side, int16) kmsg.Request { return describeGroups(group) })
	add("OffsetCommit", 8, 9, func(s *side, _ int16) kmsg.Request { return commit(s, group, "", -1, topic, 0, 1, nil) })
	add("OffsetFetch", 7, 9, func(s *side, v int16) kmsg.Request { return offsetFetch(s, v, group, topic, 0) })
	send("OffsetDelete", 0, offsetDelete(group, topic))
	send("DeleteGroups", 2, &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	beat("leave", func(r *request) { r.MemberEpoch = -1 })
	send("the consumer leaves", 1, joinConsumers(consumers, -1))
	for i := range steps {
		steps[i].capture = learnEpoch
	}
	return append(steps, groupConfigSteps(group)...)
}

func groupConfigSteps(group string) []step {
	var steps []step
	for _, setting := range strings.Fields(`
		share.session.timeout.ms=1000 share.heartbeat.interval.ms=0 share.record.lock.duration.ms=999 share.record.lock.duration.ms=3600001
		share.delivery.count.limit=1 share.delivery.count.limit=11 share.delivery.count.limit=10
		share.partition.max.record.locks=99 share.partition.max.record.locks=4001 share.renew.acknowledge.enable=no
		share.isolation.level=all share.isolation.level=read_committed share.assignment.interval.ms=-1 share.assignment.interval.ms=15001
		share.auto.offset.reset=none share.auto.offset.reset=by_duration:-PT1H share.auto.offset.reset=by_duration:P1DT2.5S
		errors.deadletterqueue.topic.name=__dead errors.deadletterqueue.topic.name=dlq.dead streams.session.timeout.ms=60001`) {
		name, value, _ := strings.Cut(setting, "=")
		steps = append(steps, step{name: "set " + setting, min: 1, max: 1, build: func(*side, int16) kmsg.Request {
			return &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
			}}}
		}})
	}
	for _, d := range groupconfig.Definitions(coordinator.DefaultConfig()) {
		steps = append(steps, step{name: "default of " + d.Name, min: 4, max: 4, build: func(*side, int16) kmsg.Request {
			return &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: []string{d.Name},
			}}}
		}})
	}
	return steps
}

// shareMemberSubject is the membership APIs of share groups. The group has one member.
func shareMemberSubject() subject {
	const group, topic = "auth-share-members", "share-members-a"
	rejoin := func() *kmsg.ShareGroupHeartbeatRequest {
		return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: "member", SubscribedTopicNames: []string{topic}}
	}
	prepare := func(*side) []kmsg.Request {
		create := createTopics(newTopic(topic, 1))
		create.Version = 7
		return []kmsg.Request{create}
	}
	// Kafka assigns a partition some heartbeats after the join. If it never does, the descriptions differ.
	awaitAssignment := func(s *side, _ int16) []kmsg.Request {
		for end := time.Now().Add(wait); time.Now().Before(end) && s.conn.SetDeadline(end) == nil; time.Sleep(pause) {
			resp, err := s.conn.Call(rejoin())
			if r, ok := resp.(*kmsg.ShareGroupHeartbeatResponse); err != nil || ok && r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0 {
				break
			}
		}
		return nil
	}
	dropEpochs := func(_ *side, resp kmsg.Response) {
		switch r := resp.(type) {
		case *kmsg.ShareGroupHeartbeatResponse:
			r.MemberEpoch = 0
		case *kmsg.ShareGroupDescribeResponse:
			slices.SortFunc(r.Groups, func(a, b kmsg.ShareGroupDescribeResponseGroup) int { return strings.Compare(a.GroupID, b.GroupID) })
			for i := range r.Groups {
				if g := &r.Groups[i]; len(g.Members) > 0 {
					g.GroupEpoch, g.AssignmentEpoch, g.Members[0].MemberEpoch = 0, 0, 0
				}
			}
		}
	}
	return subject{name: "ShareMembers", prepare: prepare, ask: []question{
		{
			name: "ShareGroupDescribe", min: 1, max: 1, before: awaitAssignment, capture: dropEpochs,
			grants: []string{"describe group auth-*", "read group auth-*, describe topic " + topic},
			build: func(*side, int16) kmsg.Request {
				return &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group, "auth-none", "other"}, IncludeAuthorizedOperations: true}
			},
		},
		{
			name: "ShareGroupHeartbeat", min: 1, max: 1, before: awaitAssignment, capture: dropEpochs,
			grants: []string{"read group " + group, "read group " + group + ", describe topic " + topic},
			build:  func(*side, int16) kmsg.Request { return rejoin() },
		},
	}}
}
