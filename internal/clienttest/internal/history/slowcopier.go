package history

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// slowCopier is a copier with the worst timing: it has a transaction open through every fault.
// If it loses its membership meanwhile, a second copier joins, copies the same records and leaves.
// The first then joins again under the same member id, as Java and librdkafka do in the background,
// and sends its offsets with the epoch at which it read the records. The broker must refuse those.
//
// franz-go's session cannot do that: it takes a new member id, and aborts without asking the broker.
type slowCopier struct{ copyJob }

func (c slowCopier) run(ctx context.Context) {
	first := c.newMember()
	defer first.disconnect()
	for c.recorder.rest(ctx, pause) {
		c.copy(ctx, first, 0, func() { c.stall(ctx, first) }) // The next round starts at the committed offsets.
	}
}

// stall returns once the test waits for progress and the group has a coordinator.
func (c slowCopier) stall(ctx context.Context, first *member) {
	start := c.recorder.now()
	c.recorder.addProgress(c.copier(0), start)
	for c.recorder.rest(ctx, longPause) {
		awaited := c.recorder.awaited.Load() > start
		err := first.heartbeat(ctx)
		if first.epoch == 0 {
			second := c.newMember()
			for !c.copy(ctx, second, 1, func() {}) && c.recorder.rest(ctx, longPause) {
			}
			second.leave(ctx)
			err = first.join(ctx)
		}
		if awaited && err == nil {
			return
		}
	}
}

// copy runs one transaction with a new producer, and reports whether it committed. It calls stall
// before it sends the offsets.
func (c slowCopier) copy(ctx context.Context, m *member, index int, stall func()) bool {
	client := c.newClient(c.producerOptions(index)...)
	defer client.Close()
	defer closeWhenDone(ctx, client.Close)()
	if !c.recorder.initialize(ctx, c.copier(index), client) || m.join(ctx) != nil {
		return false
	}
	id, epoch, _ := client.ProducerID(ctx) // The client has it already.
	commit := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: c.copier(index), ProducerID: id, ProducerEpoch: epoch, Group: c.group(), MemberID: m.id, Generation: m.epoch,
	}
	stopHeartbeats := m.heartbeatInBackground(ctx)
	defer stopHeartbeats()
	records, offsets, err := c.read(ctx, client)
	if err != nil {
		return false
	}
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: c.input.name, TopicID: c.input.id, Partitions: offsets}}
	attempt := c.recorder.attempt(ctx, c.copier(index), copyTimeout)
	if !attempt.ok(Produce, client.BeginTransaction()) || !attempt.ok(Produce, client.ProduceSync(ctx, copiesOf(records)...).FirstErr()) {
		return false
	}
	stopHeartbeats()
	stall()
	for err = sendOffsets(ctx, client, commit); retriable(err) && c.recorder.rest(ctx, longPause); {
		err = sendOffsets(ctx, client, commit)
	}
	sent := attempt.ok(SendOffsets, err)
	return attempt.ok(End, client.EndTransaction(ctx, kgo.TransactionEndTry(sent))) && sent
}

// read returns records from the committed offsets on, and the offsets that follow them.
func (c slowCopier) read(ctx context.Context, client *kgo.Client) (records []*kgo.Record, offsets []kmsg.TxnOffsetCommitRequestTopicPartition, err error) {
	from, err := c.committedOffsets(ctx, client)
	if err != nil {
		return nil, nil, err
	}
	for partition := range int32(partitions) {
		offset, before := from[partition], len(records)
		for len(records) == before {
			var fetched kgo.FetchPartition
			if fetched, offset, err = c.input.fetch(ctx, client, Position{Partition: partition, Offset: offset}); err != nil {
				return nil, nil, err
			}
			records = append(records, fetched.Records...)
		}
		offsets = append(offsets, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: partition, Offset: offset, LeaderEpoch: -1})
	}
	return records, offsets, nil
}

// sendOffsets relies on transaction version 2, where the request also adds the group to the transaction.
func sendOffsets(ctx context.Context, client *kgo.Client, request *kmsg.TxnOffsetCommitRequest) error {
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, partition := range response.Topics[0].Partitions {
		err = errors.Join(err, kerr.ErrorForCode(partition.ErrorCode))
	}
	return err
}

// member is a member of a group with the consumer protocol (KIP-848).
type member struct {
	newClient        func(...kgo.Opt) *kgo.Client
	client           *kgo.Client // nil until the next heartbeat
	group, topic, id string
	epoch            int32 // 0 outside the group
	owned            []kmsg.ConsumerGroupHeartbeatRequestTopic
}

func (c slowCopier) newMember() *member {
	return &member{newClient: c.newClient, group: c.group(), topic: c.input.name, id: uuid.NewString()}
}

// join returns once the member has all partitions.
func (m *member) join(ctx context.Context) error {
	for ; ctx.Err() == nil; time.Sleep(longPause) {
		if m.heartbeat(ctx) == nil && len(m.owned) == 1 && len(m.owned[0].Partitions) == partitions {
			break
		}
	}
	return ctx.Err()
}

// heartbeatInBackground keeps the session alive during work that may take longer than its timeout. It
// does not join again if the member is removed. The caller must not use m until it has called stop.
func (m *member) heartbeatInBackground(ctx context.Context) (stop func()) {
	var running sync.WaitGroup
	stopping, cancel := context.WithCancel(ctx)
	running.Go(func() {
		for m.epoch != 0 && backoff.Sleep(stopping, time.Second) == nil {
			_ = m.heartbeat(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// connect creates a client if there is none, and lets it discover the brokers. Otherwise franz-go asks
// one random seed for the coordinator, without a retry, and could meet standbys many times in a row.
func (m *member) connect(ctx context.Context) error {
	if m.client != nil {
		return nil
	}
	m.client = m.newClient(kgo.RequestRetries(3))
	_, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, m.client)
	if err != nil {
		m.disconnect()
	}
	return err
}

func (m *member) disconnect() {
	if m.client != nil {
		m.client.Close()
		m.client = nil
	}
}

func (m *member) leave(ctx context.Context) {
	defer m.disconnect()
	for m.epoch = -1; m.heartbeat(ctx) != nil && m.epoch != 0 && ctx.Err() == nil; {
		time.Sleep(longPause)
	}
}

func (m *member) heartbeat(ctx context.Context) error {
	if err := m.connect(ctx); err != nil {
		return err
	}
	request := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: m.group, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: int32(rebalanceTimeout.Milliseconds()),
		SubscribedTopicNames: []string{m.topic}, Topics: append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, m.owned...),
	}
	response, err := request.RequestWith(ctx, m.client)
	if err != nil {
		// A client without topics would never learn that another gateway has the coordinator's node id.
		m.disconnect()
		return err
	}
	switch err = kerr.ErrorForCode(response.ErrorCode); err {
	case nil:
		m.epoch = response.MemberEpoch
		if response.Assignment != nil {
			m.owned = nil
			for _, assigned := range response.Assignment.Topics {
				m.owned = append(m.owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: assigned.TopicID, Partitions: assigned.Partitions})
			}
		}
	case kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.GroupIDNotFound:
		m.epoch, m.owned = 0, nil
	case kerr.NotCoordinator:
		m.disconnect() // franz-go keeps its cached coordinator after this request's errors
	}
	return err
}
