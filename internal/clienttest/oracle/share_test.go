//go:build clients

package oracle

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

const (
	shareGroup, shareTopic, shareLetters = "oracle-queue", "oracle-jobs", "dlq.oracle"
	memberA, memberB                     = "AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg"
)

type shareAck = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func acks(first, last int64, types ...int8) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

var allowedForShares = []allowance{
	{".*", ".*ErrorMessage", ".*", ".*", "messages are the gateway's own"},
}

// TestShareGroupsAgainstKafka follows one share group from its first fetch to the deletion of its offsets.
func TestShareGroupsAgainstKafka(t *testing.T) {
	kafka, gateway := newSide("Kafka", kafkaBroker(t).plain), newSide("gateway", gatewayAddr(t))
	defer kafka.hangUp()
	defer gateway.hangUp()
	awaitCoordinator(t, kafka)
	prepareShareGroup(t, kafka)
	prepareShareGroup(t, gateway)

	permitted := newAllowances(allowedForShares)
	for _, st := range shareSteps() {
		ours := exchange(t, gateway, st, st.max)
		theirs := exchange(t, kafka, st, st.max)
		if strings.HasPrefix(st.name, "eventually") { // dead letters are written in the background
			for try := 0; try < int(lag/pause) && len(compare(st.name, theirs, ours, newAllowances(allowedForShares))) > 0; try++ {
				time.Sleep(pause)
				ours, theirs = exchange(t, gateway, st, st.max), exchange(t, kafka, st, st.max)
			}
		}
		for _, difference := range compare(st.name, theirs, ours, permitted) {
			t.Error(difference)
		}
	}
	permitted.reportUnused(t)
}

func prepareShareGroup(t *testing.T, s *side) {
	create := createTopics(newTopic(shareTopic, 1), newTopic(shareLetters, 1, "errors.deadletterqueue.group.enable", "true"))
	create.Version = 7
	s.ask(t, create, learnTopic)
	configure := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: str("earliest")}, {Name: "share.record.lock.duration.ms", Value: str("60000")},
			{Name: "errors.deadletterqueue.topic.name", Value: str(shareLetters)}, {Name: "errors.deadletterqueue.copy.record.enable", Value: str("true")},
		},
	}}}
	require.Equal(t, "0", s.ask(t, configure, nil)["Resources[0].ErrorCode"])
	for range 3 {
		send := produce(s, shareTopic, -1, 0, recordtest.Values("a", "b", "c").Bytes())
		send.Version = 9
		require.Eventually(t, func() bool { return s.ask(t, send, nil)["Topics[0].Partitions[0].ErrorCode"] == "0" }, wait, pause)
	}
	beat := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: shareGroup, MemberID: memberA, SubscribedTopicNames: []string{shareTopic}}
	require.Eventually(t, func() (assigned bool) {
		s.ask(t, beat, func(_ *side, resp kmsg.Response) {
			r := resp.(*kmsg.ShareGroupHeartbeatResponse)
			beat.MemberEpoch, assigned = r.MemberEpoch, r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0
		})
		return assigned
	}, wait, pause, "%s assigns nothing", s.name)
}

// describeBatches replaces records by what does not differ between servers.
func describeBatches(data []byte) (text []byte) {
	for len(data) > 0 {
		b, rest, err := record.Parse(data)
		if err != nil {
			return append(text, err.Error()...)
		}
		_ = b.Read(context.Background(), 1<<20, func(r *record.Record) error {
			text = fmt.Appendf(text, "%d:%s ", b.BaseOffset+int64(r.OffsetDelta), r.Value)
			for h := r.Headers; h.Next(); {
				if string(h.Name) != "__dlq.errors.timestamp" { // only the gateway adds it to a dead letter
					text = fmt.Appendf(text, "%s=%s ", h.Name, h.Value)
				}
			}
			return nil
		})
		data = rest
	}
	return text
}

func showRecords(_ *side, resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.ShareFetchResponse:
		for _, t := range r.Topics {
			for i := range t.Partitions {
				t.Partitions[i].Records = describeBatches(t.Partitions[i].Records)
			}
		}
	case *kmsg.FetchResponse:
		p := &r.Topics[0].Partitions[0]
		p.RecordBatches, p.AbortedTransactions = describeBatches(p.RecordBatches), nil
	}
}

func shareSteps() (steps []step) {
	add := func(name string, version int16, build func(*side) kmsg.Request) {
		steps = append(steps, step{name: name, max: version, capture: showRecords, build: func(s *side, _ int16) kmsg.Request { return build(s) }})
	}
	acquire := func(name, member string, epoch, records int32, mode int8) {
		add(name, 2, func(s *side) kmsg.Request {
			return &kmsg.ShareFetchRequest{
				GroupID: str(shareGroup), MemberID: &member, ShareSessionEpoch: epoch, MaxWaitMillis: 20_000, MinBytes: 1, MaxBytes: 1 << 20,
				MaxRecords: records, BatchSize: records, ShareAcquireMode: mode,
				Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.id("id of " + shareTopic), Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
			}
		})
	}
	acknowledge := func(name, member string, epoch int32, batches ...shareAck) {
		add(name, 2, func(s *side) kmsg.Request {
			return &kmsg.ShareAcknowledgeRequest{
				GroupID: str(shareGroup), MemberID: &member, ShareSessionEpoch: epoch, IsRenewAck: name == "renew",
				Topics: []kmsg.ShareAcknowledgeRequestTopic{{
					TopicID: s.id("id of " + shareTopic), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}},
				}},
			}
		})
	}
	describe := func(name string, topics ...kmsg.DescribeShareGroupOffsetsRequestGroupTopic) {
		add(name, 1, func(*side) kmsg.Request {
			return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: shareGroup, Topics: topics}}}
		})
	}
	alter := func(name, topic string) {
		add(name, 0, func(*side) kmsg.Request {
			return &kmsg.AlterShareGroupOffsetsRequest{GroupID: shareGroup, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 2}}},
			}}
		})
	}
	remove := func(name, group, topic string) {
		add(name, 0, func(*side) kmsg.Request {
			return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}
		})
	}
	const accept, release, reject, renew = 1, 2, 3, 4
	acquire("fetch without a session", memberA, 1, 2, 0)
	acknowledge("acknowledge with epoch 0", memberA, 0)
	acquire("fetch a whole batch", memberA, 0, 2, 0)
	acquire("fetch two records", memberB, 0, 2, 1)
	acquire("wrong epoch", memberA, 7, 2, 0)
	acknowledge("another member's record", memberA, 1, acks(3, 3, accept))
	acknowledge("undelivered record", memberA, 2, acks(20, 20, accept))
	acknowledge("too few types", memberA, 3, acks(0, 2, accept, accept))
	acknowledge("unknown type", memberA, 4, acks(0, 0, 9))
	acknowledge("renew", memberA, 5, acks(0, 0, renew))
	acknowledge("accept, release and reject", memberA, 6, acks(0, 2, accept, release, reject))
	acknowledge("accept again", memberA, 7, acks(0, 0, accept))
	acknowledge("accept a released record", memberA, 8, acks(1, 1, accept))
	add("eventually a dead letter", 12, func(s *side) kmsg.Request { return fetch(s, shareLetters, 0, 0) })
	describe("eventually the lag")
	acquire("fetch the released record", memberA, 9, 1, 1)
	acquire("fetch the rest of a batch", memberA, 10, 1, 1)
	acquire("fetch the last batch", memberA, 11, 3, 0) // so the next fetch waits for Kafka's background release
	acknowledge("close", memberB, -1, acks(3, 3, accept))
	acquire("fetch the closed session's record", memberA, 12, 1, 1)
	describe("describe an unknown topic", kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: "oracle-nobody", Partitions: []int32{0}})
	alter("alter with members", shareTopic)
	remove("delete with members", shareGroup, shareTopic)
	acknowledge("close the last session", memberA, -1, acks(1, 1, accept), acks(4, 4, accept), acks(5, 8, accept))
	add("leave", 1, func(*side) kmsg.Request {
		return &kmsg.ShareGroupHeartbeatRequest{GroupID: shareGroup, MemberID: memberA, MemberEpoch: -1}
	})
	alter("alter an unknown topic", "oracle-nobody")
	alter("alter", shareTopic)
	describe("describe after alter")
	remove("delete an unread topic", shareGroup, shareLetters)
	remove("delete", shareGroup, shareTopic)
	describe("describe after delete")
	return steps
}

// sharePartitionSubject is the APIs of share partitions. Its requests name topics or partitions that do
// not exist, so they change nothing.
func sharePartitionSubject() subject {
	const group, topic, partition = "auth-queue", "queue-a", 9
	prepare := func(*side) []kmsg.Request {
		create := createTopics(newTopic(topic, 1))
		create.Version = 7
		return []kmsg.Request{create, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topic, Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
		}}}
	}
	grants := func(onGroup, onTopic string) []string {
		return []string{onGroup + " group " + group, onTopic + " topic " + topic, onGroup + " group " + group + ", " + onTopic + " topic *"}
	}
	hideMessages := func(_ *side, resp kmsg.Response) { clearMessages(reflect.ValueOf(resp).Elem()) }
	open := func() *kmsg.ShareFetchRequest {
		return &kmsg.ShareFetchRequest{Version: 1, GroupID: str(group), MemberID: str(memberA), MaxRecords: 1, BatchSize: 1}
	}
	questions := []question{
		{name: "ShareFetch", min: 2, max: 2, grants: grants("read", "read"), build: func(s *side, _ int16) kmsg.Request {
			r := open()
			r.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: s.id("id of " + topic), Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: partition}}}}
			return r
		}},
		{
			name: "ShareAcknowledge", min: 2, max: 2, grants: grants("read", "read"),
			before: func(*side, int16) []kmsg.Request { return []kmsg.Request{open()} },
			build: func(s *side, _ int16) kmsg.Request {
				return &kmsg.ShareAcknowledgeRequest{GroupID: str(group), MemberID: str(memberA), ShareSessionEpoch: 1, Topics: []kmsg.ShareAcknowledgeRequestTopic{
					{TopicID: s.id("id of " + topic), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{Partition: partition}}},
				}}
			},
		},
		{name: "DescribeShareGroupOffsets", min: 1, max: 1, grants: grants("describe", "describe"), build: func(*side, int16) kmsg.Request {
			return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
				{GroupID: group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "queue-none", Partitions: []int32{partition}}}},
			}}
		}},
		{name: "AlterShareGroupOffsets", grants: grants("read", "read"), build: func(*side, int16) kmsg.Request {
			return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "queue-none", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition}}},
			}}
		}},
		{name: "DeleteShareGroupOffsets", grants: grants("delete", "read"), build: func(*side, int16) kmsg.Request {
			return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "queue-none"}}}
		}},
	}
	for i := range questions {
		questions[i].capture = hideMessages
	}
	return subject{name: "SharePartitions", prepare: prepare, ask: questions}
}

// clearMessages removes the error messages of a response, which are the gateway's own.
func clearMessages(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			clearMessages(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if strings.HasSuffix(v.Type().Field(i).Name, "ErrorMessage") {
				v.Field(i).SetZero()
			} else {
				clearMessages(v.Field(i))
			}
		}
	default:
	}
}
