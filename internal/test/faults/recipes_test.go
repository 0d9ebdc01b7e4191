package faults

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// docs/tasks/failures.md links to this file, and quotes its first test.

func newClient(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.HeartbeatInterval(100*time.Millisecond))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func withFaults(t *testing.T, opts ...kgo.Opt) (*gatewaytest.Faults, *kgo.Client) {
	var faults gatewaytest.Faults
	return &faults, newClient(t, gatewaytest.Start(t, gatewaytest.InjectFaults(&faults)), opts...)
}

// produce sends a record, and returns its offset.
func produce(t *testing.T, client *kgo.Client) int64 {
	record, err := client.ProduceSync(t.Context(), kgo.StringRecord("a")).First()
	require.NoError(t, err)
	return record.Offset
}

// consume produces a record, and reads up to it.
func consume(t *testing.T, client *kgo.Client) {
	offset := produce(t, client)
	client.AddConsumeTopics("orders")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for last := int64(-1); last < offset; {
		require.NoError(t, ctx.Err())
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { last = r.Offset })
	}
}

func TestRetriedSend(t *testing.T) {
	var faults gatewaytest.Faults
	client := newClient(t, gatewaytest.Start(t, gatewaytest.InjectFaults(&faults)))
	rule := faults.Add(t, gatewaytest.Fault{API: "Produce", Topic: "orders", Error: "NOT_ENOUGH_REPLICAS", Times: 2})
	require.EqualValues(t, 0, produce(t, client))
	require.Equal(t, 2, rule.Fired())
}

func TestLostResponse(t *testing.T) {
	faults, client := withFaults(t, kgo.DisableIdempotentWrite())
	faults.Add(t, gatewaytest.Fault{API: "Produce", Close: true, After: true, Times: 1})
	require.EqualValues(t, 1, produce(t, client), "without idempotence, the retry is a duplicate")
}

func TestSlowFetch(t *testing.T) {
	faults, client := withFaults(t)
	rule := faults.Add(t, gatewaytest.Fault{API: "Fetch", Topic: "orders", Delay: time.Hour})
	produce(t, client)
	client.AddConsumeTopics("orders")
	require.Eventually(t, func() bool { return rule.Fired() > 0 }, time.Minute, 10*time.Millisecond)
	require.Zero(t, client.BufferedFetchRecords())
	rule.Clear()
	require.Equal(t, 1, client.PollFetches(t.Context()).NumRecords())
}

func TestFailedCommit(t *testing.T) {
	faults, client := withFaults(t, kgo.ConsumerGroup("billing"), kgo.DisableAutoCommit())
	consume(t, client)
	faults.Add(t, gatewaytest.Fault{API: "OffsetCommit", Group: "billing", Error: "ILLEGAL_GENERATION", Times: 1})
	require.ErrorIs(t, client.CommitUncommittedOffsets(t.Context()), kerr.IllegalGeneration)
	consume(t, client)
}

func TestForcedRebalance(t *testing.T) {
	faults, client := withFaults(t, kgo.ConsumerGroup("billing"))
	consume(t, client)
	_, before := client.GroupMetadata()
	faults.Add(t, gatewaytest.Fault{API: "Heartbeat", Group: "billing", Error: "REBALANCE_IN_PROGRESS", Times: 1})
	require.Eventually(t, func() bool {
		_, generation := client.GroupMetadata()
		return generation > before
	}, time.Minute, 10*time.Millisecond)
	consume(t, client)
}

func TestFencedProducer(t *testing.T) {
	faults, client := withFaults(t, kgo.TransactionalID("payments"))
	faults.Add(t, gatewaytest.Fault{API: "EndTxn", Error: "PRODUCER_FENCED", Times: 1})
	require.NoError(t, client.BeginTransaction())
	produce(t, client)
	require.ErrorIs(t, client.EndTransaction(t.Context(), kgo.TryCommit), kerr.ProducerFenced)
	successor := newClient(t, client.OptValue(kgo.SeedBrokers).([]string)[0], kgo.TransactionalID("payments"))
	require.NoError(t, successor.BeginTransaction())
	produce(t, successor)
	require.NoError(t, successor.EndTransaction(t.Context(), kgo.TryCommit))
}

func TestRestart(t *testing.T) {
	gateway := gatewaytest.Run(t)
	client := newClient(t, gateway.Addr())
	require.EqualValues(t, 0, produce(t, client))
	gateway.Restart()
	require.EqualValues(t, 1, produce(t, client))
}

func TestExpiredSession(t *testing.T) {
	clock := newManualClock()
	config := coordinator.DefaultConfig()
	config.InitialRebalanceDelay = 0
	addr := gatewaytest.Start(t, gatewaytest.Coordinator(memory.New(config, memory.WithClock(clock))))
	var lost atomic.Bool
	client := newClient(t, addr, kgo.ConsumerGroup("billing"),
		kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) { lost.Store(true) }))
	consume(t, client)
	require.Eventually(t, func() bool {
		clock.Advance(time.Minute) // longer than the session timeout
		return lost.Load()
	}, time.Minute, 10*time.Millisecond)
	consume(t, client)
}

func TestRequestsThatWereSent(t *testing.T) {
	type response = *kmsg.ProduceResponse
	acks := make(chan int16, 100)
	spy := plugin.Around(func(ctx context.Context, _ handler.Call, req *kmsg.ProduceRequest, next plugin.Next[response]) (response, error) {
		acks <- req.Acks
		return next(ctx)
	})
	produce(t, newClient(t, gatewaytest.Start(t, plugin.New("spy", spy))))
	require.EqualValues(t, -1, <-acks)
}
