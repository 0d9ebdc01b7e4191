package compat_test

import (
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// This file stores and observes share groups and streams groups, which 0.3.0 added.

const (
	shareGroup   = "workers"
	shareTopic   = "jobs"
	streamsGroup = "counter"
)

// populateShareGroup leaves a member, and records in every state.
func (c *client) populateShareGroup() {
	const accept, release, reject = 1, 2, 3
	c.createTopic(shareTopic, 1, nil)
	c.produce(shareTopic, 0, recordtest.Values("accepted", "released", "accepted behind a gap", "rejected", "acquired"))
	c.setConfig(kmsg.ConfigResourceTypeGroupConfig, shareGroup, "share.auto.offset.reset", "earliest")
	topic, _ := c.shareFetch("worker")
	c.requireNoError(call[*kmsg.ShareAcknowledgeResponse](c, &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: new(shareGroup), MemberID: new("worker"), ShareSessionEpoch: 1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				{LastOffset: 3, AcknowledgeTypes: []int8{accept, release, accept, reject}},
			},
		}}}},
	}).Topics[0].Partitions[0].ErrorCode)
}

// shareFetch joins the share group, and acquires the records that are available.
func (c *client) shareFetch(member string) (topic [16]byte, acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	topics, err := c.admin.ListTopics(c.t.Context(), shareTopic)
	require.NoError(c.t, err)
	c.requireNoError(call[*kmsg.ShareGroupHeartbeatResponse](c, &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: shareGroup, MemberID: member, RackID: new("rack"), SubscribedTopicNames: []string{shareTopic},
	}).ErrorCode)
	topic = topics[shareTopic].ID
	response := call[*kmsg.ShareFetchResponse](c, &kmsg.ShareFetchRequest{
		Version: 1, GroupID: new(shareGroup), MemberID: &member, MaxWaitMillis: 30_000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	})
	c.requireNoError(response.ErrorCode)
	c.requireNoError(response.Topics[0].Partitions[0].ErrorCode)
	return topic, response.Topics[0].Partitions[0].AcquiredRecords
}

// populateStreamsGroup leaves a group whose second member waits for its tasks.
func (c *client) populateStreamsGroup() {
	c.createTopic("counter-changelog", 3, nil)
	c.setConfig(kmsg.ConfigResourceTypeGroupConfig, streamsGroup, "streams.initial.rebalance.delay.ms", "0")
	for _, member := range []string{"a", "b"} {
		c.requireNoError(call[*kmsg.StreamsGroupHeartbeatResponse](c, &kmsg.StreamsGroupHeartbeatRequest{
			Group: streamsGroup, MemberID: member, RebalanceTimeoutMillis: 3_600_000, ProcessID: new("process-" + member),
			ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
			UserEndpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: member + ".example.com", Port: 8080},
			ClientTags:   []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: member}},
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: "0", SourceTopics: []string{"records"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "counter-changelog"}},
			}}},
		}).ErrorCode)
	}
}

// hasGroup reports whether a group exists with a type.
func (o *observer) hasGroup(kind, name string) bool {
	listed := call[*kmsg.ListGroupsResponse](o.client, &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{kind}})
	return slices.ContainsFunc(listed.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == name })
}

func (o *observer) shareGroup() {
	if !o.hasGroup("share", shareGroup) {
		return
	}
	group := call[*kmsg.ShareGroupDescribeResponse](o.client, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{shareGroup}}).Groups[0]
	o.requireNoError(group.ErrorCode)
	o.add("share group %s state=%s epoch=%d", shareGroup, group.GroupState, group.GroupEpoch)
	for _, m := range group.Members {
		o.add("  member %s rack=%s epoch=%d topics=%v", m.MemberID, showOptional(m.RackID), m.MemberEpoch, m.SubscribedTopicNames)
		for _, assigned := range m.Assignment.TopicPartitions {
			o.add("    assigned %s%v", assigned.Topic, assigned.Partitions)
		}
	}
	offsets := call[*kmsg.DescribeShareGroupOffsetsResponse](o.client, &kmsg.DescribeShareGroupOffsetsRequest{
		Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: shareGroup}},
	}).Groups[0].Topics[0].Partitions[0]
	o.requireNoError(offsets.ErrorCode)
	o.add("  start=%d lag=%d", offsets.StartOffset, offsets.Lag)
	_, acquired := o.shareFetch("observer")
	for _, a := range acquired {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			o.add("  record %d delivery=%d", offset, a.DeliveryCount)
		}
	}
}

func (o *observer) streamsGroup() {
	if !o.hasGroup("streams", streamsGroup) {
		return
	}
	group := call[*kmsg.StreamsGroupDescribeResponse](o.client, &kmsg.StreamsGroupDescribeRequest{Groups: []string{streamsGroup}}).Groups[0]
	o.requireNoError(group.ErrorCode)
	o.add("streams group %s state=%s epoch=%d assignment-epoch=%d", streamsGroup, group.State, group.Epoch, group.AssignmentEpoch)
	for _, s := range group.Topology.Subtopologies {
		o.add("  subtopology %s sources=%v changelog=%s", s.SubtopologyID, s.SourceTopics, s.StateChangelogTopics[0].Topic)
	}
	show := func(a kmsg.StreamsAssignment) (tasks []string) {
		for _, t := range a.ActiveTasks {
			tasks = append(tasks, fmt.Sprint(t.SubtopologyID, slices.Sorted(slices.Values(t.Partitions))))
		}
		return tasks
	}
	defer o.sortFrom(len(o.lines))
	for _, m := range group.Members {
		o.add("  member %s process=%s endpoint=%s:%d tag=%s:%s epoch=%d tasks=%v target=%v", m.MemberID, m.ProcessID, m.UserEndpoint.Host,
			m.UserEndpoint.Port, m.ClientTags[0].Key, m.ClientTags[0].Value, m.MemberEpoch, show(m.Assignment), show(m.TargetAssignment))
	}
}
