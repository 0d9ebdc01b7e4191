package features

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

const (
	pollTimeout = 45 * time.Second // less than the lock duration, so that no expiry ends a stall
	pause       = 50 * time.Millisecond
)

func TestCompactionDoesNotStallConsumers(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		q := startQueue(t, storage)
		q.createTopic()
		// Whole batches and parts of batches go, at the start, in the middle and at the tail.
		q.produce(keyed("x")...)
		q.produce(keyed("x", "a", "x", "b")...)
		q.produce(keyed("x")...)
		q.produce(keyed("c", "x")...)
		q.produce(&kgo.Record{Key: []byte("x")})
		left := []int64{2, 4, 6}
		q.checkRemoval(9, left, func() {
			q.setTopicConfig("delete.retention.ms", "0")
			q.setTopicConfig("max.compaction.lag.ms", "100")
			q.setTopicConfig("cleanup.policy", "compact")
			q.await("compaction", func() bool { return len(q.storedOffsets(9)) <= len(left)+1 })
			// The embedded store removes the tombstone in a second pass, which needs new data.
			q.produceAborted(keyed("y")...)
			q.await("the removal of the tail", func() bool { return slices.Equal(left, q.storedOffsets(10)) })
		})
	})
}

func TestRetentionDoesNotStallConsumers(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		q := startQueue(t, storage)
		q.createTopic()
		q.produce(keyed("a", "b", "c")...)
		q.checkRemoval(3, []int64{3}, func() {
			q.setTopicConfig("retention.ms", "1000")
			q.await("retention", func() bool {
				starts, err := q.admin.ListStartOffsets(t.Context(), "jobs")
				require.NoError(t, err)
				return starts["jobs"][0].Offset == 3
			})
			q.setTopicConfig("retention.ms", "-1")
			q.produce(keyed("d")...)
		})
	})
}

// checkRemoval puts the topic's n records into another state in each of four groups, and calls
// remove. Each group must then get what is left for it, and reach a lag of 0.
func (q *queue) checkRemoval(n int, left []int64, remove func()) {
	unread, released, releasing, accepting := q.join("unread"), q.join("released"), q.join("releasing"), q.join("accepting")
	released.ack(kgo.AckRelease, released.acquire(n)...)
	released.client.Close() // it could acquire them again
	toRelease, toAccept := releasing.acquire(n), accepting.acquire(n)
	remove()
	releasing.ack(kgo.AckRelease, toRelease...)
	accepting.ack(kgo.AckAccept, toAccept...)
	for _, c := range []*consumer{unread, q.consumer("released"), releasing} {
		require.ElementsMatch(q.t, left, c.drain(), c.group)
	}
	require.ElementsMatch(q.t, slices.DeleteFunc(slices.Clone(left), func(offset int64) bool { return offset < int64(n) }), accepting.drain())
}

type throttleCounter struct{ atomic.Int64 }

func (c *throttleCounter) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { c.Add(1) }

func TestConsumerByteRateThrottlesShareFetch(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		// One record is more than all windows allow, so the machine's speed does not matter.
		const rate, recordSize = 128 << 10, 64 << 10
		q := startQueue(t, storage, gatewaytest.Config(func(c *app.Config) { c.Quotas.Windows, c.Quotas.WindowSize = 2, 100*time.Millisecond }))
		q.createTopic()
		altered, err := q.admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("limited")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: rate}},
		}})
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
		for range 2 {
			value := make([]byte, recordSize)
			_, _ = rand.Read(value)
			q.produce(&kgo.Record{Value: value})
		}
		for _, name := range []string{"limited", "unlimited"} {
			var throttles throttleCounter
			require.Equal(t, []int64{0, 1}, q.join(name, kgo.ClientID(name), kgo.WithHooks(&throttles)).drain())
			require.Equal(t, name == "limited", throttles.Load() > 0, name)
		}
	})
}

func TestAcceptedRecordsStayAcceptedAfterRestart(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		require.True(t, t.Run("before", func(t *testing.T) {
			q := startQueue(t, storage)
			q.createTopic()
			q.produce(keyed("a", "b", "c", "d", "e")...)
			c := q.join("g")
			records := c.acquire(5)
			c.ack(kgo.AckAccept, records[0], records[2], records[4])
			c.ack(kgo.AckRelease, records[1], records[3])
		}))
		t.Run("after", func(t *testing.T) {
			require.Equal(t, []int64{1, 3}, startQueue(t, storage).consumer("g").drain())
		})
	})
}

func TestOffsetsOutliveTheirExpiredGroup(t *testing.T) {
	t.Parallel()
	eachBackend(t, func(t *testing.T, storage gatewaytest.Option) {
		var groups coordinator.Coordinator
		q := startQueue(t, storage, fx.Populate(&groups), gatewaytest.Config(func(c *app.Config) {
			c.Groups.Coordinator, c.Groups.OffsetsRetention, c.Groups.OffsetsCheckInterval = "durable", time.Millisecond, pause
		}))
		expire := func() {
			q.await("the expiry", func() bool { return len(groups.List(t.Context(), coordinator.Filter{})) == 0 })
			listed, err := q.admin.ListGroups(t.Context())
			require.NoError(t, err)
			require.Equal(t, "Empty", listed["g"].State)
		}
		q.createTopic()
		q.produce(keyed("a")...)
		first := q.join("g")
		require.Equal(t, []int64{0}, first.drain())
		first.client.Close()
		q.produce(keyed("b")...)
		expire()
		second := q.consumer("g")
		require.Equal(t, []int64{1}, second.drain())
		second.client.Close()
		expire()

		remove := kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "jobs"}}}
		removed, err := remove.RequestWith(t.Context(), q.client)
		require.NoError(t, err)
		require.Zero(t, removed.ErrorCode)
		require.Zero(t, removed.Topics[0].ErrorCode)
	})
}

func TestEmptyGroupWithoutOffsetsExpiresAtOnce(t *testing.T) {
	t.Parallel()
	q := startQueue(t, gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator, c.Groups.OffsetsCheckInterval = "durable", pause }))
	q.createTopic()
	q.join("kept").client.Close()
	created, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "unused"}).RequestWith(t.Context(), q.client)
	require.NoError(t, err)
	require.Zero(t, created.ErrorCode)
	q.await("the expiry", func() bool {
		listed, err := q.admin.ListGroups(t.Context())
		require.NoError(t, err)
		return slices.Equal([]string{"kept"}, listed.Groups())
	})
}

// eachBackend runs a test on the embedded store and on Iggy. The storage outlives its gateways.
func eachBackend(t *testing.T, test func(t *testing.T, storage gatewaytest.Option)) {
	t.Run("embedded", func(t *testing.T) {
		dir := t.TempDir()
		test(t, gatewaytest.Config(func(c *app.Config) { c.Storage.Backend, c.Storage.Dir = "embedded", dir }))
	})
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) { test(t, gatewaytest.Iggy(start(t).Address(), "queue")) })
}

// queue is a gateway with the topic "jobs", which has one partition.
type queue struct {
	t      *testing.T
	addr   string
	client *kgo.Client
	admin  *kadm.Client
	topic  [16]byte
}

func startQueue(t *testing.T, opts ...gatewaytest.Option) *queue {
	q := &queue{t: t, addr: gatewaytest.Start(t, append(opts, gatewaytest.Config(func(c *app.Config) {
		c.Storage.RetentionInterval = time.Second
		c.Storage.Compaction.Interval, c.Iggy.Compaction.Interval = 100*time.Millisecond, 100*time.Millisecond
	}))...)}
	q.client = q.newClient(kgo.DefaultProduceTopic("jobs"), kgo.ManualFlushing())
	q.admin = kadm.NewClient(q.client)
	return q
}

func (q *queue) newClient(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(q.addr))...)
	require.NoError(q.t, err)
	q.t.Cleanup(client.Close)
	return client
}

func (q *queue) createTopic() {
	created, err := q.admin.CreateTopic(q.t.Context(), 1, 1, nil, "jobs")
	require.NoError(q.t, err)
	q.topic = created.ID
}

func (q *queue) setTopicConfig(name, value string) {
	altered, err := q.admin.AlterTopicConfigs(q.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, "jobs")
	require.NoError(q.t, err)
	require.NoError(q.t, altered[0].Err)
}

func keyed(keys ...string) (records []*kgo.Record) {
	for _, key := range keys {
		records = append(records, kgo.KeyStringRecord(key, "value"))
	}
	return records
}

// produce writes one batch.
func (q *queue) produce(records ...*kgo.Record) {
	result := kgo.AbortingFirstErrPromise(q.client)
	for _, r := range records {
		q.client.Produce(q.t.Context(), r, result.Promise())
	}
	require.NoError(q.t, q.client.Flush(q.t.Context()))
	require.NoError(q.t, result.Err())
}

func (q *queue) produceAborted(records ...*kgo.Record) {
	client := q.newClient(kgo.DefaultProduceTopic("jobs"), kgo.TransactionalID("aborting"))
	require.NoError(q.t, client.BeginTransaction())
	require.NoError(q.t, client.ProduceSync(q.t.Context(), records...).FirstErr())
	require.NoError(q.t, client.EndTransaction(q.t.Context(), kgo.TryAbort))
}

// storedOffsets fetches at least up to end, and returns the offsets of the records.
func (q *queue) storedOffsets(end int64) (offsets []int64) {
	for next := int64(0); next < end; {
		request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = next, 1<<20
		request.Topics = []kmsg.FetchRequestTopic{{TopicID: q.topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		response, err := request.RequestWith(q.t.Context(), q.client)
		require.NoError(q.t, err)
		fetched, after := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: next}, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		require.NoError(q.t, fetched.Err)
		require.Greater(q.t, after, next)
		for _, r := range fetched.Records {
			offsets = append(offsets, r.Offset)
		}
		next = after
	}
	return offsets
}

func (q *queue) await(what string, done func() bool) {
	q.t.Helper()
	for deadline := time.Now().Add(pollTimeout); !done(); time.Sleep(pause) {
		require.True(q.t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}

// join creates a group that starts at offset 0, and returns its only member.
func (q *queue) join(group string, opts ...kgo.Opt) *consumer {
	configure := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.record.lock.duration.ms", Value: new("60000")}, {Name: "share.isolation.level", Value: new("read_committed")},
		},
	}}}
	configured, err := configure.RequestWith(q.t.Context(), q.client)
	require.NoError(q.t, err)
	require.Zero(q.t, configured.Resources[0].ErrorCode)
	reset := kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "jobs", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
	}}
	altered, err := reset.RequestWith(q.t.Context(), q.client)
	require.NoError(q.t, err)
	require.Zero(q.t, altered.ErrorCode)
	require.Zero(q.t, altered.Topics[0].Partitions[0].ErrorCode)
	return q.consumer(group, opts...)
}

// consumer is a franz-go share consumer that fetches nothing before its first poll. After a poll,
// it may fetch once more.
type consumer struct {
	queue  *queue
	group  string
	client *kgo.Client
}

func (q *queue) consumer(group string, opts ...kgo.Opt) *consumer {
	return &consumer{q, group, q.newClient(append(opts,
		kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(pause))...)}
}

func (c *consumer) poll(wait time.Duration) []*kgo.Record {
	ctx, cancel := context.WithTimeout(c.queue.t.Context(), wait)
	defer cancel()
	fetches := c.client.PollFetches(ctx)
	fetches.EachError(func(_ string, _ int32, err error) { require.ErrorIs(c.queue.t, err, context.DeadlineExceeded) })
	return fetches.Records()
}

// acquire polls once, because another poll would accept the records.
func (c *consumer) acquire(n int) []*kgo.Record {
	records := c.poll(pollTimeout)
	require.Len(c.queue.t, records, n)
	return records
}

func (c *consumer) ack(status kgo.AckStatus, records ...*kgo.Record) {
	for _, r := range records {
		r.Ack(status)
	}
	require.NoError(c.queue.t, c.client.FlushAcks(c.queue.t.Context()))
}

// drain accepts records until the group's lag is 0, and returns their offsets.
func (c *consumer) drain() (offsets []int64) {
	q := c.queue
	q.await("a lag of 0 in the group "+c.group, func() bool {
		records := c.poll(pause)
		for _, r := range records {
			offsets = append(offsets, r.Offset)
		}
		c.ack(kgo.AckAccept, records...)
		describe := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: c.group}}}
		described, err := describe.RequestWith(q.t.Context(), q.client)
		require.NoError(q.t, err)
		require.Len(q.t, described.Groups[0].Topics, 1)
		return described.Groups[0].Topics[0].Partitions[0].Lag == 0
	})
	return offsets
}
