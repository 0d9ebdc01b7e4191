package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the loads of the command clients that use share groups.

// waitingShareMembers sends a record only when the previous one has arrived, so that all members wait for it.
func waitingShareMembers(s *site, members int) ([]operation, error) {
	steps, err := s.shareQueue(members, 1, 1)
	return single(fmt.Sprintf("share record, %d waiting members", members), steps...), err
}

func busyShareMembers(s *site, members int) ([]operation, error) {
	const producers, records = 10, 100
	steps, err := s.shareQueue(members, producers, records)
	return []operation{{name: fmt.Sprintf("share record in batches of %d", records), steps: steps, perStep: records}}, err
}

// shareQueue starts members that accept all records. Each producer has a partition. Its step sends a batch,
// and waits until as many records have been delivered.
func (s *site) shareQueue(members, producers, records int) ([]step, error) {
	steps, topic, err := s.producers(producers, jsonBatch(records))
	if err != nil {
		return nil, err
	}
	assigned, err := s.createShareGroup(topic)
	if err != nil {
		return nil, err
	}
	delivered := make(chan struct{}, producers*records)
	for range members {
		c, err := s.dial()
		if err != nil {
			return nil, err
		}
		m := newShareMember(c, topic, assigned, records, delivered)
		if err := m.poll(0); err != nil { // opens its session, before any record is sent
			return nil, err
		}
		s.background.Go(func() { s.stop(m.acceptAll()) })
	}
	for i, produce := range steps {
		steps[i] = func() error {
			if err := produce(); err != nil {
				return errors.Join(context.Cause(s.ctx), err)
			}
			return awaitDeliveries(s.ctx, delivered, records)
		}
	}
	return steps, nil
}

func awaitDeliveries(ctx context.Context, delivered <-chan struct{}, n int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for range n {
		select {
		case <-delivered:
		case <-ctx.Done():
			return fmt.Errorf("wait for a share record: %w", context.Cause(ctx))
		}
	}
	return nil
}

type shareAssignment = kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition

func newMemberID() string { return base64.RawURLEncoding.EncodeToString(randomBytes(16)) }

// configureStart returns the request that makes a share group begin at the first record, or that undoes this.
func configureStart(group string, op kmsg.IncrementalAlterConfigOp) *kmsg.IncrementalAlterConfigsRequest {
	return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Op: op, Value: new("earliest")}},
	}}}
}

// createShareGroup creates a group with the name of its topic. One member joins, because Kafka creates a
// partition's state when it first assigns it. The others need only a share session.
func (s *site) createShareGroup(topic string) (assigned shareAssignment, _ error) {
	heartbeat := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: topic, MemberID: newMemberID(), SubscribedTopicNames: []string{topic}}
	s.onClose(configureStart(topic, kmsg.IncrementalAlterConfigOpDelete))
	s.onClose(&kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{topic}})
	// The server may read a member's last ShareFetch after its connection has been closed, and even after the group
	// has been deleted. That request would create the group's state again, unless the topic is deleted first.
	s.onClose(deleteTopicsRequest(topic))
	s.onClose(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: topic, MemberID: heartbeat.MemberID, MemberEpoch: -1})
	if err := s.admin.do(configureStart(topic, kmsg.IncrementalAlterConfigOpSet)); err != nil {
		return assigned, err
	}
	err := retry(s.ctx, func() error {
		resp, err := ask[*kmsg.ShareGroupHeartbeatResponse](s.admin, heartbeat)
		if err != nil {
			return err
		}
		heartbeat.MemberEpoch = resp.MemberEpoch
		if resp.Assignment == nil || len(resp.Assignment.TopicPartitions) == 0 {
			return kerr.UnknownTopicOrPartition // not assigned yet
		}
		assigned = resp.Assignment.TopicPartitions[0]
		return nil
	})
	return assigned, err
}

// shareMember polls as Java's share consumer does: each request accepts the records of the previous response.
type shareMember struct {
	conn      *conn
	next      *kmsg.ShareFetchRequest
	delivered chan<- struct{}
}

func newShareMember(c *conn, group string, assigned shareAssignment, maxRecords int, delivered chan<- struct{}) shareMember {
	topic := kmsg.ShareFetchRequestTopic{TopicID: assigned.TopicID}
	for _, p := range assigned.Partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	first := &kmsg.ShareFetchRequest{
		Version: 1, GroupID: &group, MemberID: new(newMemberID()), MinBytes: 1, MaxBytes: maxFetchBytes,
		MaxRecords: int32(maxRecords), BatchSize: int32(maxRecords), Topics: []kmsg.ShareFetchRequestTopic{topic},
	}
	return shareMember{conn: c, next: first, delivered: delivered}
}

// acceptAll runs until an error.
func (m shareMember) acceptAll() error {
	for {
		if err := m.poll(20 * time.Second); err != nil {
			return err
		}
	}
}

func (m shareMember) poll(maxWait time.Duration) error {
	const accept = 1
	m.next.MaxWaitMillis = int32(maxWait.Milliseconds())
	resp, err := m.conn.Conn.Call(m.next) // a retry would need the next epoch
	if err != nil {
		return err
	}
	if err := responseError(resp); err != nil {
		return err
	}
	m.next.ShareSessionEpoch++
	named := &m.next.Topics[0].Partitions
	*named = nil
	for _, p := range partitionsWithRecords(resp.(*kmsg.ShareFetchResponse)) {
		acks := kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition}
		for _, r := range p.AcquiredRecords {
			acks.AcknowledgementBatches = append(acks.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{accept},
			})
			if r.DeliveryCount > 1 {
				return fmt.Errorf("offset %d was delivered again", r.FirstOffset)
			}
			for range r.LastOffset - r.FirstOffset + 1 {
				m.delivered <- struct{}{} // it has capacity for all records in flight
			}
		}
		*named = append(*named, acks)
	}
	return nil
}

func partitionsWithRecords(resp *kmsg.ShareFetchResponse) []kmsg.ShareFetchResponseTopicPartition {
	if len(resp.Topics) == 0 {
		return nil
	}
	return slices.DeleteFunc(resp.Topics[0].Partitions, func(p kmsg.ShareFetchResponseTopicPartition) bool { return len(p.AcquiredRecords) == 0 })
}
