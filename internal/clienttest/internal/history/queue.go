package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	deliveryLimit = 3
	lockDuration  = 5 * time.Second
)

// Queue is a share group that consumes a workload's topic. Its members release some records once,
// and some always. They send raw requests, because a client that prefetches hides when a delivery began.
type Queue struct {
	workload *Workload
	group    string
	letters  topic
	stop     context.CancelFunc
	members  sync.WaitGroup

	mu      sync.Mutex
	history QueueHistory
}

// StartQueue adds a share group to the workload. Call the queue's Verify in place of the workload's.
func (w *Workload) StartQueue(t testing.TB) *Queue {
	t.Helper()
	q := &Queue{workload: w, group: w.config.Topic + "-queue", history: QueueHistory{Limit: deliveryLimit}}
	q.letters = w.createTopic(t, "dlq."+q.group, partitions, map[string]*string{"errors.deadletterqueue.group.enable": new("true")})
	q.configure(t, map[string]string{
		"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
		"share.record.lock.duration.ms": strconv.FormatInt(lockDuration.Milliseconds(), 10), "share.delivery.count.limit": strconv.Itoa(deliveryLimit),
		"errors.deadletterqueue.topic.name": q.letters.name, "errors.deadletterqueue.copy.record.enable": "true",
	})
	ctx, stop := context.WithCancel(context.Background())
	q.stop = stop
	t.Cleanup(q.shutDown)
	for partition := range int32(partitions) {
		w.recorder.expect(q.acceptor(partition))
	}
	for i := range consumers {
		m := &queueMember{queue: q, id: fmt.Sprint("member-", i), client: w.newClient(), sessions: map[int32]*queueSession{}}
		q.members.Go(func() { m.run(ctx) })
		w.Repeat(q.group+" "+m.id, m.heartbeat)
	}
	w.AwaitProgress(t)
	return q
}

func (q *Queue) configure(t testing.TB, configs map[string]string) {
	client := q.workload.newClient()
	defer client.Close()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.group}
	for name, value := range configs {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	retry(t, func(ctx context.Context) error {
		request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Resources[0].ErrorCode)
	})
}

func (q *Queue) shutDown() {
	q.stop()
	q.members.Wait()
}

// Stop stops the workload, lets the group finish the topic, and returns both histories.
func (q *Queue) Stop(t testing.TB) (History, QueueHistory) {
	t.Helper()
	h := q.workload.Stop(t)
	client := q.workload.newClient()
	defer client.Close()
	retry(t, func(ctx context.Context) error { return q.finished(ctx, client) })
	q.shutDown()
	q.history.Log, q.history.DeadLetters = h.Log, q.workload.readLog(t, q.letters)
	t.Logf("%d records in the log, %d deliveries, %d acceptances, %d dead letters",
		len(h.Log), len(q.history.Deliveries), len(q.history.Acceptances), len(q.history.DeadLetters))
	require.NotEmpty(t, q.history.Acceptances)
	return h, q.history
}

// Verify is Stop, and fails the test if either history has an anomaly.
func (q *Queue) Verify(t testing.TB) {
	t.Helper()
	h, queue := q.Stop(t)
	fail(t, slices.Concat(h.Check(), queue.Check()))
}

func (q *Queue) finished(ctx context.Context, client *kgo.Client) error {
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: q.group}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(response.Groups) != 1 || len(response.Groups[0].Topics) != 1 {
		return errors.New("the share group has no offsets")
	}
	for _, p := range response.Groups[0].Topics[0].Partitions {
		if p.Lag != 0 {
			return fmt.Errorf("the share group has a lag of %d from offset %d of partition %d", p.Lag, p.StartOffset, p.Partition)
		}
	}
	return nil
}

func (q *Queue) record(add func(*QueueHistory)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	add(&q.history)
}

// acceptor is the name under which a partition reports progress.
func (q *Queue) acceptor(partition int32) string {
	return fmt.Sprint(q.group, " in partition ", partition)
}

type queueMember struct {
	queue    *Queue
	id       string
	client   *kgo.Client
	sessions map[int32]*queueSession // by node ID
	epoch    int32                   // belongs to heartbeat
}

// heartbeat keeps the member in the group, and counts as progress if it has an assignment. The
// member fetches all partitions nevertheless, so that it competes for records.
func (m *queueMember) heartbeat(ctx context.Context, client *kgo.Client) error {
	request := kmsg.ShareGroupHeartbeatRequest{
		GroupID: m.queue.group, MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: []string{m.queue.workload.input.name},
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	switch err = kerr.ErrorForCode(response.ErrorCode); err {
	case nil:
		m.epoch = response.MemberEpoch
		if response.Assignment == nil || len(response.Assignment.TopicPartitions) == 0 {
			return errors.New("the member has no partitions")
		}
	case kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.GroupIDNotFound:
		m.epoch = 0
	}
	return err
}

// run visits the leaders in turn.
func (m *queueMember) run(ctx context.Context) {
	defer m.client.Close()
	w := m.queue.workload
	for w.recorder.rest(ctx, pause) {
		leaders, _ := w.input.leaders(ctx, m.client) // The next round asks again.
		led := map[int32][]int32{}
		for partition, leader := range leaders {
			led[leader] = append(led[leader], partition)
		}
		for leader, partitions := range led {
			if m.sessions[leader] == nil {
				m.sessions[leader] = &queueSession{queue: m.queue, member: m.id, node: leader, broker: m.client.Broker(int(leader))}
			}
			m.sessions[leader].consume(ctx, partitions)
		}
	}
}

// queueSession is a member's share session with one broker.
type queueSession struct {
	queue  *Queue
	member string
	node   int32
	broker *kgo.Broker
	epoch  int32
}

func (s *queueSession) consume(ctx context.Context, partitions []int32) {
	expiry := time.Now().Add(lockDuration)
	deliveries, err := s.fetch(ctx, partitions)
	if err == nil && len(deliveries) > 0 {
		if deliveries[0].Offset%3 == 0 { // Let the other member fetch meanwhile.
			time.Sleep(longPause + s.queue.workload.config.Pause)
		}
		err = s.acknowledge(ctx, deliveries, expiry)
	}
	if err != nil {
		s.epoch = 0
	}
}

func (s *queueSession) fetch(ctx context.Context, partitions []int32) (deliveries []Delivery, _ error) {
	w := s.queue.workload
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = &s.queue.group, &s.member, s.epoch
	request.MaxWaitMillis, request.MaxRecords, request.ShareAcquireMode = int32(longPause.Milliseconds()), 200, int8(s.epoch/2%2) // #nosec G115 -- small numbers
	request.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: w.input.id}}
	for _, partition := range partitions {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: partition})
	}
	start := w.recorder.now()
	response, err := request.RequestWith(ctx, s.broker)
	s.epoch++
	if err != nil {
		return nil, err
	}
	interval := Interval{Start: start, End: w.recorder.now()}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			options := kgo.ProcessFetchPartitionOpts{Topic: w.input.name, Partition: p.Partition}
			fetched, _ := kgo.ProcessFetchPartition(options, &kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
			for _, r := range fetched.Records {
				for _, a := range p.AcquiredRecords {
					if a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset {
						deliveries = append(deliveries, Delivery{w.recorder.addRead(r), a.DeliveryCount, interval, s.node})
					}
				}
			}
		}
	}
	s.queue.record(func(h *QueueHistory) { h.Deliveries = append(h.Deliveries, deliveries...) })
	return deliveries, kerr.ErrorForCode(response.ErrorCode)
}

func accepts(d Delivery) bool { return d.Sequence%50 != 7 && (d.Sequence%10 != 3 || d.Count > 1) }

func (s *queueSession) acknowledge(ctx context.Context, deliveries []Delivery, expiry time.Time) error {
	const accept, release = 1, 2
	w := s.queue.workload
	acks := make([]kmsg.ShareAcknowledgeRequestTopicPartition, partitions)
	for partition := range int32(partitions) {
		acks[partition].Partition = partition
	}
	for _, d := range deliveries {
		batch := kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: d.Offset, LastOffset: d.Offset, AcknowledgeTypes: []int8{release}}
		if accepts(d) {
			batch.AcknowledgeTypes[0] = accept
		}
		acks[d.Partition].AcknowledgementBatches = append(acks[d.Partition].AcknowledgementBatches, batch)
	}
	acks = slices.DeleteFunc(acks, func(p kmsg.ShareAcknowledgeRequestTopicPartition) bool { return len(p.AcknowledgementBatches) == 0 })
	request := kmsg.ShareAcknowledgeRequest{
		GroupID: &s.queue.group, MemberID: &s.member, ShareSessionEpoch: s.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: w.input.id, Partitions: acks}},
	}
	start := w.recorder.now()
	locked := time.Now().Before(expiry)
	response, err := request.RequestWith(ctx, s.broker)
	s.epoch++
	end, confirmed := w.recorder.now(), map[int32]bool{}
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				confirmed[p.Partition] = p.ErrorCode == 0
			}
		}
	}
	s.queue.record(func(h *QueueHistory) {
		for _, d := range deliveries {
			if locked && err == nil {
				h.Locks = append(h.Locks, Lock{d, start, confirmed[d.Partition]})
			}
			if accepts(d) {
				h.Acceptances = append(h.Acceptances, Acceptance{d.Position, confirmed[d.Partition], end})
			}
		}
	})
	for partition, ok := range confirmed {
		if ok {
			w.recorder.addProgress(s.queue.acceptor(partition), start)
		}
	}
	return err
}
