package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the loads of the command clients that use classic groups.

// member is the only member of a classic group.
type member struct {
	conn *conn
	last kmsg.OffsetCommitRequest
}

// joinGroups creates n groups, whose members have committed an offset for each partition of a new topic.
func (s *site) joinGroups(n, partitions int) ([]*member, error) {
	topic, err := s.topic(partitions)
	if err != nil {
		return nil, err
	}
	groups, members := make([]string, n), make([]*member, n)
	for i := range groups {
		groups[i] = newTopicName()
	}
	s.onClose(&kmsg.DeleteGroupsRequest{Version: 2, Groups: groups})
	_, err = s.clients(n, func(i int, c *conn) (_ step, err error) {
		members[i], err = s.join(c, groups[i], topic, partitions)
		return nil, err
	})
	return members, err
}

func (s *site) join(c *conn, group, topic string, partitions int) (*member, error) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	joined, err := ask[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
		Version: 7, Group: group, InstanceID: &group, SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
	if err != nil {
		return nil, err
	}
	s.onClose(&kmsg.LeaveGroupRequest{Version: 4, Group: group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: &group}}})
	assigned := kmsg.ConsumerMemberAssignmentTopic{Topic: topic}
	offsets := kmsg.OffsetCommitRequestTopic{Topic: topic}
	for p := range int32(partitions) {
		assigned.Partitions = append(assigned.Partitions, p)
		offsets.Partitions = append(offsets.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{assigned}}
	sync := &kmsg.SyncGroupRequest{
		Version: 4, Group: group, Generation: joined.Generation, MemberID: joined.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)}},
	}
	m := &member{conn: c, last: kmsg.OffsetCommitRequest{
		Version: 8, Group: group, Generation: joined.Generation, MemberID: joined.MemberID, Topics: []kmsg.OffsetCommitRequestTopic{offsets},
	}}
	return m, c.do(sync, &m.last)
}

func (m *member) commit() error {
	for i := range m.last.Topics[0].Partitions {
		m.last.Topics[0].Partitions[i].Offset++
	}
	return m.conn.do(&m.last)
}

func (m *member) heartbeat() error {
	return m.conn.do(&kmsg.HeartbeatRequest{Version: 4, Group: m.last.Group, Generation: m.last.Generation, MemberID: m.last.MemberID})
}

func (m *member) fetchOffsets() error {
	return m.conn.do(&kmsg.OffsetFetchRequest{Version: 7, Group: m.last.Group})
}

func byEach(members []*member, name string, do func(*member) error) operation {
	o := operation{name: name, perStep: 1}
	for _, m := range members {
		o.steps = append(o.steps, func() error { return do(m) })
	}
	return o
}

// groupMembers fetches the offsets last, when the commits have overwritten them many times.
func groupMembers(s *site, groups int) ([]operation, error) {
	members, err := s.joinGroups(groups, 1)
	return []operation{
		byEach(members, fmt.Sprintf("Heartbeat, %d groups", groups), (*member).heartbeat),
		byEach(members, fmt.Sprintf("OffsetCommit, %d groups", groups), (*member).commit),
		byEach(members, fmt.Sprintf("OffsetFetch, %d groups", groups), (*member).fetchOffsets),
	}, err
}

func wideCommits(s *site, partitions int) ([]operation, error) {
	members, err := s.joinGroups(4, partitions)
	return []operation{byEach(members, fmt.Sprintf("OffsetCommit of %d partitions", partitions), (*member).commit)}, err
}

// monitoring has the requests with which a monitor reads all groups and topics.
func monitoring(s *site, groups int) (operations []operation, _ error) {
	members, err := s.joinGroups(groups, 1)
	if err != nil {
		return nil, err
	}
	describe, offsets := &kmsg.DescribeGroupsRequest{Version: 5}, &kmsg.OffsetFetchRequest{Version: 8}
	for _, m := range members {
		describe.Groups = append(describe.Groups, m.last.Group)
		offsets.Groups = append(offsets.Groups, kmsg.OffsetFetchRequestGroup{Group: m.last.Group})
	}
	topics, configs := make([]string, max(1, groups/2)), &kmsg.DescribeConfigsRequest{Version: 4}
	for i := range topics {
		topics[i] = newTopicName()
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topics[i]})
	}
	add := func(count int, of string, requests ...kmsg.Request) {
		for _, req := range requests {
			name := fmt.Sprintf("%s of %d %s", kmsg.NameForKey(req.Key()), count, of)
			operations = append(operations, single(name, sending(s.admin, req))...)
		}
	}
	add(groups, "groups", &kmsg.ListGroupsRequest{Version: 4}, describe, offsets)
	add(len(topics), "topics", endOffsetsRequest(1, topics...), &kmsg.MetadataRequest{Version: 12}, configs, &kmsg.DescribeLogDirsRequest{Version: 4})
	return operations, s.createTopics(1, topics...)
}
