package plugins

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/test/rawclient"
	"github.com/iggykafka/gateway/plugin"
)

// A backlog is so long that a random start practically never misses a partition for all of it.
const backlogPartitions, backlogBatches = 3, 60

// backlog is a topic whose filter takes a whole turn for each batch, while another request waits behind it.
type backlog struct {
	*testing.T
	addr      string
	topicID   [16]byte
	batchSize int32
	call      func(kmsg.Request) kmsg.Response
}

func newBacklog(t *testing.T) backlog {
	var budget *guard.Budget
	var waiters sync.WaitGroup
	t.Cleanup(waiters.Wait)
	slow := func(context.Context, handler.Call, *plugin.Record) error {
		waiters.Go(func() {
			lease := budget.Lease()
			defer lease.Release()
			_ = lease.ForFilters().Reserve(t.Context(), "t (short fetch) (small)", smallBudget/2) // the test may end first
		})
		time.Sleep(510 * time.Millisecond)
		return nil
	}
	addr := gatewaytest.Start(t, fx.Populate(&budget), withSmallBudget(), plugin.New("slow", plugin.Filter{Topics: []string{"t"}, Fetch: slow}))
	created, err := kadm.NewClient(newClient(t, addr)).CreateTopic(t.Context(), backlogPartitions, 1, nil, "t")
	require.NoError(t, err)
	conn, err := rawclient.Dial(addr, "test")
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	call := func(req kmsg.Request) kmsg.Response {
		resp, err := conn.Call(req)
		require.NoError(t, err)
		return resp
	}
	batch := batchOf(record.LZ4, strings.Repeat("x", 100<<10))
	for i := range int32(backlogPartitions * backlogBatches) {
		resp := call(&kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: i % backlogPartitions, Records: batch}}},
		}})
		require.Zero(t, resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	}
	return backlog{t, addr, created.ID, int32(len(batch)), call}
}

// requireEveryPartitionAdvances fetches until each partition has had the only batch of a response. fetch gets the next
// offsets, and returns the batches by partition.
func (b backlog) requireEveryPartitionAdvances(fetch func(round int32, next map[int32]int64) map[int32][]byte) {
	next, hadTurn := map[int32]int64{}, map[int32]bool{}
	for round := int32(0); len(hadTurn) < backlogPartitions; round++ {
		require.Less(b, round, int32(backlogBatches), "partitions that had a turn: %v", hadTurn)
		var served []int32
		for partition, batches := range fetch(round, next) {
			for len(batches) > 0 {
				batch, rest, err := record.Parse(batches)
				require.NoError(b, err)
				require.Equal(b, next[partition], batch.BaseOffset)
				next[partition]++
				served = append(served, partition)
				batches = rest
			}
		}
		require.NotEmpty(b, served)
		if len(served) == 1 {
			hadTurn[served[0]] = true
		}
	}
}

// The client never changes the order of its partitions.
func TestFetchesThatEndEarlyStarveNoPartition(t *testing.T) {
	t.Parallel()
	for _, session := range []bool{false, true} {
		t.Run(fmt.Sprint("session=", session), func(t *testing.T) {
			t.Parallel()
			b := newBacklog(t)
			req := kmsg.NewPtrFetchRequest()
			req.Version = 12
			b.requireEveryPartitionAdvances(func(round int32, next map[int32]int64) map[int32][]byte {
				if session {
					// With room for two partitions, the session's own rotation would always put the same one second.
					req.SessionEpoch, req.MaxBytes = round, 4*b.batchSize
				}
				req.Topics = []kmsg.FetchRequestTopic{{Topic: "t"}}
				for i := range int32(backlogPartitions) {
					p := kmsg.NewFetchRequestTopicPartition()
					p.Partition, p.FetchOffset, p.PartitionMaxBytes = i, next[i], 2*b.batchSize
					req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
				}
				resp := b.call(req).(*kmsg.FetchResponse)
				require.Equal(t, session, resp.SessionID != 0)
				req.SessionID = resp.SessionID
				batches := map[int32][]byte{}
				for _, p := range resp.Topics[0].Partitions {
					require.Zero(t, p.ErrorCode)
					batches[p.Partition] = p.RecordBatches
				}
				return batches
			})
		})
	}
}

func TestShareFetchThatEndsEarlyUsesUpNoDelivery(t *testing.T) {
	t.Parallel()
	b := newBacklog(t)
	startAtEarliest(t, newClient(t, b.addr), "workers")
	b.requireEveryPartitionAdvances(func(round int32, _ map[int32]int64) map[int32][]byte {
		resp := b.call(&kmsg.ShareFetchRequest{
			Version: 1, GroupID: new("workers"), MemberID: new("m"), ShareSessionEpoch: round,
			MaxWaitMillis: 10_000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 6, BatchSize: 6,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: b.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}, {Partition: 1}, {Partition: 2}}}},
		}).(*kmsg.ShareFetchResponse)
		require.Zero(t, resp.ErrorCode)
		batches := map[int32][]byte{}
		for _, p := range resp.Topics[0].Partitions {
			var acquired int64
			for _, a := range p.AcquiredRecords {
				require.EqualValues(t, 1, a.DeliveryCount)
				acquired += a.LastOffset - a.FirstOffset + 1
			}
			require.Equal(t, record.Count(p.Records), acquired)
			batches[p.Partition] = p.Records
		}
		return batches
	})
}
