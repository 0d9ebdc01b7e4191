package faults

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/plugin"
)

// failShare fails a ShareFetch or ShareAcknowledge request. If the error is on the partitions, and not on the whole
// response, the client goes on to its session's next epoch. The handler has to advance the epoch too, so it still gets
// the request, emptied so that it acknowledges and acquires nothing.
func (x exchange) failShare(ctx context.Context, a *AcceptedRule) (kmsg.Response, error) {
	failed, err := x.errorResponse(ctx, a, x.whole)
	if err != nil || failsWhole(failed) {
		return failed, err
	}
	switch req := x.sent.(type) {
	case *kmsg.ShareAcknowledgeRequest:
		req.Topics = nil
	case *kmsg.ShareFetchRequest:
		req.MaxRecords = 0
		req.MaxWaitMillis = 0
		for _, t := range req.Topics {
			for i := range t.Partitions {
				t.Partitions[i].AcknowledgementBatches = nil
			}
		}
	}
	if _, err := x.next(ctx); err != nil {
		return nil, err
	}
	return failed, nil
}

// shareMember identifies a share session.
type shareMember struct{ group, id string }

// followShare is follow for a share session (KIP-932). The request that it returns has req's acknowledgements.
func (s sessions) followShare(req *kmsg.ShareFetchRequest, next plugin.Next[kmsg.Response]) (*kmsg.ShareFetchRequest, plugin.Next[kmsg.Response]) {
	if req.GroupID == nil || req.MemberID == nil {
		return req, next
	}
	member := shareMember{*req.GroupID, *req.MemberID}
	partitions := map[partitionKey]kmsg.ShareFetchRequestTopicPartition{}
	if req.ShareSessionEpoch != 0 {
		known, _ := s.byMember.Get(member)
		for _, key := range known {
			partitions[key] = kmsg.ShareFetchRequestTopicPartition{Partition: key.index}
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			partitions[partitionKey{topicKey{id: t.TopicID}, p.Partition}] = p
		}
	}
	whole := withSharePartitions(*req, partitions) // a partition can be acknowledged and forgotten at once
	for _, t := range req.ForgottenTopicsData {
		for _, index := range t.Partitions {
			delete(partitions, partitionKey{topicKey{id: t.TopicID}, index})
		}
	}
	return whole, func(ctx context.Context) (kmsg.Response, error) {
		resp, err := next(ctx)
		if err == nil && !failsWhole(resp) {
			s.byMember.Add(member, slices.Collect(maps.Keys(partitions)))
		}
		return resp, err
	}
}

// withSharePartitions returns req with other partitions.
func withSharePartitions(req kmsg.ShareFetchRequest, partitions map[partitionKey]kmsg.ShareFetchRequestTopicPartition) *kmsg.ShareFetchRequest {
	byTopic := map[topicKey][]kmsg.ShareFetchRequestTopicPartition{}
	for key, p := range partitions {
		byTopic[key.topic] = append(byTopic[key.topic], p)
	}
	req.Topics = nil
	for topic, listed := range byTopic {
		req.Topics = append(req.Topics, kmsg.ShareFetchRequestTopic{TopicID: topic.id, Partitions: listed})
	}
	return &req
}
