package security

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

// The windows of these tests: a client may burst for 0.4 seconds.
const (
	windows = 3
	window  = 200 * time.Millisecond
)

func startWithQuotas(t *testing.T, change func(*app.Config)) string {
	return gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
		c.Quotas.Windows, c.Quotas.WindowSize = windows, window
		if change != nil {
			change(c)
		}
	}))
}

// throttles counts what a client is told.
type throttles struct{ count, millis atomic.Int64 }

func (h *throttles) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	h.millis.Add(d.Milliseconds())
	h.count.Add(1)
}

func newClient(t *testing.T, addr, id string, opts ...kgo.Opt) (*kgo.Client, *throttles) {
	t.Helper()
	h := &throttles{}
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.ClientID(id), kgo.WithHooks(h),
		kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10),
		kgo.ProducerLinger(0), kgo.MaxProduceRequestsInflightPerBroker(1), kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(time.Minute))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c, h
}

// setQuota sets one quota of a client id; 0 removes it.
func setQuota(t *testing.T, addr, id, key string, value float64) {
	t.Helper()
	c, _ := newClient(t, addr, "admin")
	altered, err := kadm.NewClient(c).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &id}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: key, Value: value, Remove: value == 0}},
	}})
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
}

// size is that of a record; eight of them a second are the quota of these tests, which
// every machine can do.
const (
	size  = 32 << 10
	quota = 8 * size
)

// send produces so many records, one request after another.
func send(t *testing.T, c *kgo.Client, topic string, records int) {
	t.Helper()
	value := make([]byte, size)
	for range records {
		require.NoError(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr())
	}
}

// A producer over its quota is throttled, other clients are not, and removing the quota ends
// the throttling. TestRate checks the resulting rate.
func TestProducer(t *testing.T) {
	t.Parallel()
	addr := startWithQuotas(t, nil)
	setQuota(t, addr, "greedy", "producer_byte_rate", quota)
	greedy, told := newClient(t, addr, "greedy")
	good, untold := newClient(t, addr, "good")
	done := make(chan struct{})
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			good.ProduceSync(ctx, &kgo.Record{Topic: "good", Value: make([]byte, size)})
		}
	}()
	send(t, greedy, "greedy", 8) // the burst, and more
	stop()
	<-done
	require.Positive(t, told.count.Load())
	require.Zero(t, untold.count.Load())

	setQuota(t, addr, "greedy", "producer_byte_rate", 0)
	require.NoError(t, greedy.ProduceSync(t.Context(), &kgo.Record{Topic: "greedy", Value: []byte("the last one to wait")}).FirstErr())
	before := told.count.Load()
	send(t, greedy, "greedy", 16)
	require.Equal(t, before, told.count.Load())
}

// A consumer over its quota is throttled, and still gets all records.
func TestConsumer(t *testing.T) {
	t.Parallel()
	addr := startWithQuotas(t, nil)
	producer, _ := newClient(t, addr, "producer")
	const records = 12
	send(t, producer, "t", records)
	setQuota(t, addr, "greedy", "consumer_byte_rate", quota)
	consumer, told := newClient(t, addr, "greedy", kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchMaxWait(100*time.Millisecond))
	for n := 0; n < records; {
		fetched := consumer.PollFetches(t.Context())
		require.NoError(t, fetched.Err())
		n += fetched.NumRecords()
	}
	require.Positive(t, told.count.Load())
}

// requireMuted checks that the gateway does not read from a connection. The throttle must be
// longer than the test, so that a slow machine cannot fail it.
func requireMuted(t *testing.T, c *rawclient.Conn) {
	t.Helper()
	require.NoError(t, c.SetDeadline(time.Now().Add(200*time.Millisecond)))
	_, err := c.Call(kmsg.NewPtrApiVersionsRequest())
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

// The throttle for request time is at most one window, and it mutes the connection.
func TestRequestTime(t *testing.T) {
	t.Parallel()
	addr := startWithQuotas(t, func(c *app.Config) { c.Quotas.WindowSize = time.Hour })
	setQuota(t, addr, "busy", "request_percentage", 1e-12)
	c, err := rawclient.Dial(addr, "busy")
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 2
	resp, err := c.Call(req)
	require.NoError(t, err)
	require.EqualValues(t, time.Hour.Milliseconds(), resp.(*kmsg.ApiVersionsResponse).ThrottleMillis)
	requireMuted(t, c)
}

// A producer with acks=0 gets no response that could carry a throttle, and is muted all the same.
func TestNoAcks(t *testing.T) {
	t.Parallel()
	addr := startWithQuotas(t, nil)
	setQuota(t, addr, "greedy", "producer_byte_rate", 1)
	reader, _ := newClient(t, addr, "reader", kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	_, err := kadm.NewClient(reader).CreateTopic(t.Context(), 1, 1, nil, "greedy")
	require.NoError(t, err)
	reader.AddConsumeTopics("greedy")
	c, err := rawclient.Dial(addr, "greedy")
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	produce := kmsg.NewPtrProduceRequest()
	produce.Version, produce.Acks = 7, 0
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: "greedy", Partitions: []kmsg.ProduceRequestTopicPartition{{
		Records: recordtest.Values(strings.Repeat("x", size)).Bytes(),
	}}}}
	require.NoError(t, c.Send(produce))
	require.Equal(t, 1, reader.PollFetches(t.Context()).NumRecords())
	requireMuted(t, c)
}

// Those of the configuration bound every client, whatever it calls itself.
func TestConfigured(t *testing.T) {
	t.Parallel()
	addr := startWithQuotas(t, func(c *app.Config) { c.Quotas.ProducerByteRate = 64 << 10 })
	for _, id := range []string{"one", "another", ""} {
		c, told := newClient(t, addr, id)
		send(t, c, "t", 4)
		require.Positive(t, told.count.Load(), "%q", id)
	}
}

// Quotas outlive a restart.
func TestRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	stored := func(c *app.Config) { c.Storage.Backend, c.Storage.Dir = "embedded", dir }
	require.True(t, t.Run("set", func(t *testing.T) {
		setQuota(t, startWithQuotas(t, stored), "greedy", "producer_byte_rate", 64<<10)
	}))
	t.Run("still there", func(t *testing.T) {
		addr := startWithQuotas(t, stored)
		c, told := newClient(t, addr, "greedy")
		send(t, c, "t", 4)
		require.Positive(t, told.count.Load())
		found, err := kadm.NewClient(c).DescribeClientQuotas(t.Context(), false, nil)
		require.NoError(t, err)
		require.Len(t, found, 1)
		require.Equal(t, 64.0*1024, found[0].Values[0].Value)
	})
}

// A gateway that keeps no quotas bounds nobody, and hides the keys.
func TestNone(t *testing.T) {
	t.Parallel()
	addr := startWithQuotas(t, func(c *app.Config) { c.Quotas.Keeper = "none"; c.Quotas.ProducerByteRate = 1 })
	c, told := newClient(t, addr, "any")
	send(t, c, "t", 8)
	require.Zero(t, told.count.Load())
	_, err := kadm.NewClient(c).DescribeClientQuotas(t.Context(), false, nil)
	require.ErrorContains(t, err, "too old")
}

// call sends one request on a connection of its own: the one before may be muted.
func call[R kmsg.Response](t *testing.T, addr, id string, req kmsg.Request) R {
	t.Helper()
	c, err := rawclient.Dial(addr, id)
	require.NoError(t, err)
	defer c.Close()
	resp, err := c.Call(req)
	require.NoError(t, err)
	return resp.(R)
}

// Who changes too many partitions is refused or throttled, by the version, and
// creates none on the way; another client is not hurt (KIP-599).
func TestPartitionChangesOfAClient(t *testing.T) {
	t.Parallel()
	addr := startWithQuotas(t, nil)
	setQuota(t, addr, "greedy", "controller_mutation_rate", 1)
	create := func(id string, version int16, topic string) (code int16, throttle int32) {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version, req.TimeoutMillis = version, 10_000
		new := kmsg.NewCreateTopicsRequestTopic()
		new.Topic, new.NumPartitions, new.ReplicationFactor = topic, 100, 1
		req.Topics = append(req.Topics, new)
		resp := call[*kmsg.CreateTopicsResponse](t, addr, id, req)
		return resp.Topics[0].ErrorCode, resp.ThrottleMillis
	}
	code, throttle := create("greedy", 7, "first")
	require.Zero(t, code)
	require.Zero(t, throttle)
	code, throttle = create("greedy", 7, "refused")
	require.EqualValues(t, 89, code)
	require.Greater(t, throttle, int32(30_000))
	code, throttle = create("greedy", 5, "throttled")
	require.Zero(t, code)
	require.Greater(t, throttle, int32(130_000))
	code, _ = create("good", 7, "good")
	require.Zero(t, code)

	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.Version, remove.TimeoutMillis, remove.TopicNames = 5, 10_000, []string{"first"}
	require.EqualValues(t, 89, call[*kmsg.DeleteTopicsResponse](t, addr, "greedy", remove).Topics[0].ErrorCode)
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Version, grow.TimeoutMillis = 3, 10_000
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "first", Count: 101}}
	require.EqualValues(t, 89, call[*kmsg.CreatePartitionsResponse](t, addr, "greedy", grow).Topics[0].ErrorCode)
	look, name := kmsg.NewPtrMetadataRequest(), "on-the-way"
	look.Version, look.AllowAutoTopicCreation = 9, true
	look.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	require.EqualValues(t, 3, call[*kmsg.MetadataResponse](t, addr, "greedy", look).Topics[0].ErrorCode)
	require.Zero(t, call[*kmsg.MetadataResponse](t, addr, "good", look).Topics[0].ErrorCode)
}
