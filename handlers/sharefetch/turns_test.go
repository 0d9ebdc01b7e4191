package sharefetch

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share"
)

// remoteStore reads several partitions at once, and takes longer for some of them.
type remoteStore struct {
	backend.Backend
	readers int
	delays  map[int32]time.Duration
}

func (s *remoteStore) Concurrency(backend.Logs) backend.Concurrency {
	return backend.Concurrency{Reads: s.readers}
}

func (s *remoteStore) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	if delay := s.delays[r.Partition.Index]; delay > 0 {
		backend.Waiting(ctx)
		time.Sleep(delay)
	}
	return s.Backend.Read(ctx, r)
}

// firstPartitionOnly is middleware that leaves all partitions but the first to a later request, as a record
// filter does when the response is full.
type firstPartitionOnly struct{ handler.Handler }

func (h firstPartitionOnly) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	resp, err := h.Handler.Handle(ctx, call, req)
	if err != nil {
		return nil, err
	}
	full := false
	for _, topic := range resp.(*kmsg.ShareFetchResponse).Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			if full {
				share.DeliveryOf(ctx).Postpone(backend.Partition{Topic: topic.TopicID, Index: p.Partition}, 0)
				p.Records, p.AcquiredRecords = nil, nil
			}
			full = full || len(p.AcquiredRecords) > 0
		}
	}
	return resp, nil
}

// worker is the only member of a group. It reads all partitions of a topic, and accepts what it gets.
type worker struct {
	t       *testing.T
	store   *remoteStore
	topic   uuid.UUID
	handler handler.Handler
	next    kmsg.ShareFetchRequest
}

const workerMaxRecords, workerMaxBytes = 10, 2000

func newWorker(t *testing.T, partitions int32, readers int) *worker {
	store := &remoteStore{Backend: embeddedtest.Open(t), readers: readers, delays: map[int32]time.Duration{}}
	topic, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: "jobs", Partitions: partitions})
	require.NoError(t, err)
	cfg := share.ConfigOf(groupconfig.Values{"share.auto.offset.reset": "earliest"})
	service := share.New(share.Deps{Store: store, Log: zap.NewNop(), Config: func(string) share.Config { return cfg }})
	require.NoError(t, service.Start(t.Context()))
	t.Cleanup(service.Stop)
	all := kmsg.ShareFetchRequestTopic{TopicID: topic.ID}
	for i := range partitions {
		all.Partitions = append(all.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: i})
	}
	w := &worker{t: t, store: store, topic: topic.ID, handler: newHandler(service, store, settings.Fetch{MaxBytes: 1 << 20})}
	w.next = kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("g"), MemberID: new("m"), MaxBytes: workerMaxBytes, MaxRecords: workerMaxRecords,
		Topics: []kmsg.ShareFetchRequestTopic{all},
	}
	w.poll(w.handler) // opens the session
	return w
}

func (w *worker) produce(partition int32, records, size int) {
	values := make([]string, records)
	for i := range values {
		values[i] = strings.Repeat("x", size)
	}
	batch := backend.Append{Partition: backend.Partition{Topic: w.topic, Index: partition}, Batch: recordtest.Values(values...).Batch(w.t)}
	require.NoError(w.t, w.store.Append(w.t.Context(), []backend.Append{batch})[0].Err)
}

// poll sends a request through a chain of middleware, and returns the number of records from each partition.
func (w *worker) poll(chain handler.Handler) map[int32]int {
	resp, err := w.handler.Spec().Outermost(w.t.Context(), handler.Call{}, &w.next, chain)
	require.NoError(w.t, err)
	require.Zero(w.t, resp.(*kmsg.ShareFetchResponse).ErrorCode)
	records, accepted := map[int32]int{}, kmsg.ShareFetchRequestTopic{TopicID: w.topic}
	for _, topic := range resp.(*kmsg.ShareFetchResponse).Topics {
		for _, p := range topic.Partitions {
			require.Zero(w.t, p.ErrorCode)
			require.Zero(w.t, p.AcknowledgeErrorCode)
			acks := kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition}
			for _, a := range p.AcquiredRecords {
				records[p.Partition] += int(a.LastOffset - a.FirstOffset + 1)
				acks.AcknowledgementBatches = append(acks.AcknowledgementBatches,
					kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{1}})
			}
			accepted.Partitions = append(accepted.Partitions, acks)
		}
	}
	w.next.ShareSessionEpoch++
	w.next.Topics = []kmsg.ShareFetchRequestTopic{accepted}
	return records
}

// However many partitions are empty, one with records is served within two responses for each that has any.
func TestEveryPartitionGetsItsTurn(t *testing.T) {
	for seed := range uint64(24) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkTurns(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// traffic describes a partition that gets records.
type traffic struct {
	partition int32
	// lags is set if it gets records faster than the worker takes them. Otherwise they trickle.
	lags bool
	// records and size are those of its batches.
	records, size int

	waiting    int // records
	passedOver int // responses
}

func checkTurns(t *testing.T, random *rand.Rand) {
	const partitions = 32
	pick := func(values ...int) int { return values[random.IntN(len(values))] }
	w := newWorker(t, partitions, pick(1, 8))
	w.next.ShareAcquireMode = int8(pick(batchOptimized, recordLimit))
	withholdsPercent := pick(0, 0, 50, 100)
	busy := make([]traffic, 2+random.IntN(4))
	for i, partition := range random.Perm(partitions)[:len(busy)] {
		busy[i] = traffic{partition: int32(partition), lags: random.IntN(2) == 0, records: pick(1, 3, 2*workerMaxRecords), size: pick(1, 100, workerMaxBytes)}
		w.store.delays[int32(partition)] = time.Duration(pick(0, 1, 5)) * time.Millisecond
	}
	for range 60 {
		for i := range busy {
			b := &busy[i]
			for b.lags && b.waiting < 3*workerMaxRecords || b.waiting == 0 && random.IntN(4) > 0 {
				w.produce(b.partition, b.records, b.size)
				b.waiting += b.records
			}
		}
		chain := w.handler
		if random.IntN(100) < withholdsPercent {
			chain = firstPartitionOnly{chain}
		}
		delivered := w.poll(chain)
		for i := range busy {
			b := &busy[i]
			if delivered[b.partition] > 0 {
				b.passedOver = 0
			} else if b.waiting > 0 {
				b.passedOver++
			}
			b.waiting -= delivered[b.partition]
			require.Less(t, b.passedOver, 2*len(busy), "partition %d among %+v", b.partition, busy)
		}
	}
}

func TestNeighborsWithABacklogShareTheResponses(t *testing.T) {
	w := newWorker(t, 24, 1)
	total := map[int32]int{}
	for range 48 {
		w.produce(3, 1, 1) // a trickle does not give its turn to the next backlog either
		w.produce(7, workerMaxRecords, workerMaxBytes/20)
		w.produce(8, workerMaxRecords, workerMaxBytes/20)
		for partition, records := range w.poll(w.handler) {
			total[partition] += records
		}
	}
	require.InDelta(t, total[7], total[8], workerMaxRecords)
}
