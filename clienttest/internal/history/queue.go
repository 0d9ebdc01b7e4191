package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const deliveryLimit = 3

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
		"share.record.lock.duration.ms": "5000", "share.delivery.count.limit": strconv.Itoa(deliveryLimit),
		"errors.deadletterqueue.topic.name": q.letters.name, "errors.deadletterqueue.copy.record.enable": "true",
	})
	ctx, stop := context.WithCancel(context.Background())
	q.stop = stop
	t.Cleanup(q.shutDown)
	w.recorder.expect(q.group)
	for i := range consumers {
		m := &queueMember{queue: q, id: fmt.Sprint("member-", i), client: w.newClient()}
		q.members.Go(func() { m.run(ctx) })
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

// Verify stops the workload, lets the group finish the topic, and fails the test if either history has an anomaly.
func (q *Queue) Verify(t testing.TB) {
	t.Helper()
	h := q.workload.Stop(t)
	client := q.workload.newClient()
	defer client.Close()
	retry(t, func(ctx context.Context) error { return q.finished(ctx, client) })
	q.shutDown()
	q.history.Log, q.history.DeadLetters = h.Log, q.workload.readLog(t, q.letters)
	t.Logf("%d records in the log, %d deliveries, %d acceptances, %d dead letters",
		len(h.Log), len(q.history.Deliveries), len(q.history.Acceptances), len(q.history.DeadLetters))
	require.Empty(t, slices.Concat(h.Check(), q.history.Check()))
	require.NotEmpty(t, q.history.Acceptances)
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

type queueMember struct {
	queue  *Queue
	id     string
	client *kgo.Client
	epoch  int32
}

func (m *queueMember) run(ctx context.Context) {
	defer m.client.Close()
	for ctx.Err() == nil {
		deliveries, err := m.fetch(ctx)
		if err == nil && len(deliveries) > 0 {
			err = m.acknowledge(ctx, deliveries)
		}
		if err != nil {
			m.epoch = 0
		}
		if err != nil || len(deliveries) == 0 {
			m.queue.workload.recorder.rest(ctx, pause)
		}
	}
}

func (m *queueMember) fetch(ctx context.Context) (deliveries []Delivery, _ error) {
	w := m.queue.workload
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = &m.queue.group, &m.id, m.epoch
	request.MaxWaitMillis, request.MaxRecords, request.ShareAcquireMode = int32(longPause.Milliseconds()), 200, int8(m.epoch/2%2) // #nosec G115 -- small numbers
	request.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: w.input.id}}
	for partition := range int32(partitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: partition})
	}
	start := w.recorder.now()
	response, err := request.RequestWith(ctx, m.client)
	if m.epoch++; err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			options := kgo.ProcessFetchPartitionOpts{Topic: w.input.name, Partition: p.Partition}
			fetched, _ := kgo.ProcessFetchPartition(options, &kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
			for _, r := range fetched.Records {
				for _, a := range p.AcquiredRecords {
					if a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset {
						deliveries = append(deliveries, Delivery{decode(r), a.DeliveryCount, start})
					}
				}
			}
		}
	}
	m.queue.record(func(h *QueueHistory) { h.Deliveries = append(h.Deliveries, deliveries...) })
	return deliveries, kerr.ErrorForCode(response.ErrorCode)
}

func accepts(d Delivery) bool { return d.Sequence%50 != 7 && (d.Sequence%10 != 3 || d.Count > 1) }

func (m *queueMember) acknowledge(ctx context.Context, deliveries []Delivery) error {
	const accept, release = 1, 2
	w := m.queue.workload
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
	request := kmsg.ShareAcknowledgeRequest{
		GroupID: &m.queue.group, MemberID: &m.id, ShareSessionEpoch: m.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: w.input.id, Partitions: acks}},
	}
	start := w.recorder.now()
	response, err := request.RequestWith(ctx, m.client)
	m.epoch++
	end, confirmed := w.recorder.now(), map[int32]bool{}
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				confirmed[p.Partition] = p.ErrorCode == 0
			}
		}
	}
	m.queue.record(func(h *QueueHistory) {
		for _, d := range deliveries {
			if accepts(d) {
				h.Acceptances = append(h.Acceptances, Acceptance{d.Position, confirmed[d.Partition], end})
			}
		}
	})
	if confirmed[deliveries[0].Partition] {
		w.recorder.addProgress(m.queue.group, start)
	}
	return err
}
