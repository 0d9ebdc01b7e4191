//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// TestPool restarts the memory coordinator under two consumers that share a pool of transactional producers.
// The first has the worst timing: it keeps what it has read before the restart, and sends those offsets
// only after it has rejoined, so the membership check accepts them.
func TestPool(t *testing.T) { runSeeds(t, func(t *testing.T) { simulatePool(t, *first) }) }

const poolInput, poolOutput, poolGroup = "input", "output", "copiers"

func simulatePool(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, seed))
	specs := []sim.Spec{
		{Mode: sim.Active, Gateways: 2, Iggy: iggytest.V010, Format: iggytest.BatchFormat},
		{Mode: sim.Single, Embedded: true},
		{Mode: sim.Single, Iggy: iggytest.V08},
		{Mode: sim.Standby, Gateways: 2, Iggy: iggytest.V010},
	}
	spec := specs[seed%uint64(len(specs))]
	spec.Seed = seed
	spec.Configure = func(c *app.Config) {
		c.Groups.Coordinator, c.Groups.ConsumerSessionTimeout = "memory", time.Hour
		c.Iggy.LeaseTime, c.Iggy.RequestTimeout = 2*time.Second, time.Second
	}
	a := newPooledApp(t, sim.Start(t, spec), pick(random, 2, 3, 12))
	for round := range 10 {
		backlog := pick(random, 0, 2, 3)
		a.feed(backlog)
		held := a.uncommitted()
		var open *kgo.Client
		if backlog > 0 && random.IntN(3) == 0 {
			open = a.begin(held)
		}

		g := a.Controller()
		fmt.Printf("%s restart in round %d, with a backlog of %d\n", struck, round, backlog)
		pick(random, g.Stop, g.Kill)()
		g.Start()
		a.Settle()
		time.Sleep(10 * time.Second)
		a.feed(2)
		if backlog == 0 && round%2 == 1 { // the first consumer fetches new records before it learns of the restart
			a.feed(1)
			held = a.uncommitted()
			forgotten := &pooledConsumer{pooledApp: a, id: "first"}
			require.NotZero(t, forgotten.sendHeartbeat(1).ErrorCode)
		}

		second := &pooledConsumer{pooledApp: a, id: "second"}
		if random.IntN(3) > 0 {
			second.join()
			second.copyNext(1 + random.IntN(backlog+2))
			second.heartbeat(-1)
		}
		first := &pooledConsumer{pooledApp: a, id: "first"}
		first.join()
		if len(held) > 0 {
			if open == nil {
				open = a.begin(held)
			}
			first.finish(open, held)
		}
		for len(a.uncommitted()) > 0 {
			first.copyNext(1)
		}
		require.LessOrEqual(t, max(first.refusals, second.refusals), min(len(held), 1), "needless refusals: in round %d", round)
	}
	a.checkOutput()
}

// pooledApp copies one partition. Like Spring Kafka, it takes each transaction's producer from a queue.
type pooledApp struct {
	*sim.Deployment
	t      *testing.T
	ctx    context.Context
	feeder *kgo.Client
	idle   []*kgo.Client
	input  []*kgo.Record
}

func newPooledApp(t *testing.T, d *sim.Deployment, producers int) *pooledApp {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(cancel)
	a := &pooledApp{Deployment: d, t: t, ctx: ctx}
	a.feeder = a.newProducer("feeder")
	for i := range producers {
		a.idle = append(a.idle, a.newProducer(fmt.Sprint("pooled-", i)))
	}
	created, err := kadm.NewClient(a.feeder).CreateTopics(ctx, 1, 1, nil, poolInput, poolOutput)
	require.NoError(t, err)
	require.NoError(t, created.Error())
	return a
}

func (a *pooledApp) newProducer(id string) *kgo.Client {
	client := a.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	a.t.Cleanup(client.Close)
	_, _, err := client.ProducerID(a.ctx)
	require.NoError(a.t, err)
	return client
}

// feed writes input in a transaction, so that a marker follows the group's last committed offset.
func (a *pooledApp) feed(count int) {
	require.NoError(a.t, a.feeder.BeginTransaction())
	for range count {
		r := &kgo.Record{Topic: poolInput, Value: fmt.Append(nil, len(a.input))}
		require.NoError(a.t, a.feeder.ProduceSync(a.ctx, r).FirstErr())
		a.input = append(a.input, r)
	}
	require.NoError(a.t, a.feeder.EndTransaction(a.ctx, kgo.TryCommit))
}

// uncommitted returns what a consumer reads after it has rewound.
func (a *pooledApp) uncommitted() []*kgo.Record {
	var offsets kadm.OffsetResponses
	a.Await("stable offsets", func() bool {
		var err error
		offsets, err = kadm.NewClient(a.feeder).FetchOffsets(kadm.RequireStable(a.ctx), poolGroup)
		return err == nil && offsets.Ok()
	})
	records := a.input
	for len(records) > 0 && records[0].Offset < offsets[poolInput][0].At {
		records = records[1:]
	}
	return records
}

func (a *pooledApp) begin(records []*kgo.Record) *kgo.Client {
	producer := a.idle[0]
	a.idle = a.idle[1:]
	require.NoError(a.t, producer.BeginTransaction())
	for _, r := range records {
		require.NoError(a.t, producer.ProduceSync(a.ctx, &kgo.Record{Topic: poolOutput, Value: r.Value}).FirstErr())
	}
	return producer
}

func (a *pooledApp) checkOutput() {
	last := &kgo.Record{Value: []byte("end")}
	require.NoError(a.t, a.begin([]*kgo.Record{last}).EndTransaction(a.ctx, kgo.TryCommit))
	reader := a.Client(kgo.ConsumeTopics(poolOutput), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer reader.Close()
	for _, want := range append(a.input, last) {
		fetches := reader.PollRecords(a.ctx, 1)
		require.NoError(a.t, fetches.Err())
		require.Equal(a.t, string(want.Value), string(fetches.Records()[0].Value), "not copied once: ")
	}
}

// pooledConsumer is a member with the consumer protocol, which keeps its ID when it rejoins.
type pooledConsumer struct {
	*pooledApp
	id       string
	epoch    int32
	refusals int
}

func (c *pooledConsumer) join() { c.heartbeat(0) }

func (c *pooledConsumer) heartbeat(epoch int32) {
	result := c.sendHeartbeat(epoch)
	require.NoError(c.t, kerr.ErrorForCode(result.ErrorCode))
	c.epoch = result.MemberEpoch
}

func (c *pooledConsumer) sendHeartbeat(epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
	request := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: poolGroup, MemberID: c.id, MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{poolInput}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	response, err := c.Controller().Call(c.ctx, request)
	require.NoError(c.t, err)
	return response.(*kmsg.ConsumerGroupHeartbeatResponse)
}

// copyNext copies some records in one transaction, with as many attempts as that takes.
func (c *pooledConsumer) copyNext(count int) {
	for committed := false; !committed; {
		records := c.uncommitted()[:count]
		committed = c.finish(c.begin(records), records)
	}
}

// finish sends the offset after the records, and commits unless that is refused.
func (c *pooledConsumer) finish(producer *kgo.Client, records []*kgo.Record) (committed bool) {
	id, epoch, err := producer.ProducerID(c.ctx)
	require.NoError(c.t, err)
	offset := kmsg.TxnOffsetCommitRequestTopicPartition{Offset: records[len(records)-1].Offset + 1, LeaderEpoch: -1}
	response, err := c.Controller().Call(c.ctx, &kmsg.TxnOffsetCommitRequest{
		Version: 5, TransactionalID: producer.OptValue(kgo.TransactionalID).(string), ProducerID: id, ProducerEpoch: epoch,
		Group: poolGroup, MemberID: c.id, Generation: c.epoch,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: poolInput, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{offset}}},
	})
	require.NoError(c.t, err)
	refusal := kerr.ErrorForCode(response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	if refusal != nil {
		require.ErrorIs(c.t, refusal, kerr.UnknownMemberID)
		c.refusals++
		require.Less(c.t, c.refusals, 10, "needless refusals: Spring would skip the record")
	}
	require.NoError(c.t, producer.EndTransaction(c.ctx, refusal == nil))
	c.idle = append(c.idle, producer)
	return refusal == nil
}
