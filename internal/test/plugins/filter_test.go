package plugins

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/plugin"
)

type filterFunc = func(context.Context, handler.Call, *plugin.Record) error

func rejectBad(_ context.Context, _ handler.Call, r *plugin.Record) error {
	if bytes.HasPrefix(r.Value, []byte("bad")) {
		return plugin.Reject("%.8s is not allowed", r.Value)
	}
	return nil
}

func appending(suffix string) filterFunc {
	return func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		r.Value = append(r.Value, suffix...)
		return nil
	}
}

func summary(records []*kgo.Record) (lines []string) {
	for _, r := range records {
		lines = append(lines, fmt.Sprintf("%d %s", r.Offset, r.Value))
	}
	return lines
}

func TestFilterChangesEveryField(t *testing.T) {
	t.Parallel()
	change := func(_ context.Context, call handler.Call, r *plugin.Record) error {
		if r.Value == nil {
			return nil
		}
		r.Key = append(r.Key, '!') // must not run into the value
		r.Value[0] = 'V'           // in place
		r.Headers = append(r.Headers, plugin.Header{Key: "seen", Value: fmt.Appendf(nil, "%s/%d %s", r.Topic, r.Partition, call.ClientID)})
		r.Timestamp = r.Timestamp.Add(-time.Hour)
		return nil
	}
	addr := gatewaytest.Start(t, plugin.New("change",
		plugin.Filter{Topics: []string{"produce-*"}, Produce: change},
		plugin.Filter{Topics: []string{"fetch-*"}, Fetch: change}))
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	now, padding := time.Now().Truncate(time.Millisecond), strings.Repeat("a", 1000)
	for _, side := range []string{"produce", "fetch", "neither"} {
		for i, codec := range codecs {
			topic := fmt.Sprintf("%s-%d", side, i)
			opts := []kgo.Opt{kgo.ClientID("me")}
			if i%2 == 1 { // topics by name instead of by id
				opts = append(opts, kgo.MaxVersions(kversion.V2_8_0()))
			}
			createTopics(t, addr, topic)
			producer := newClient(t, addr, append(opts, kgo.ManualFlushing(), kgo.ProducerBatchCompression(codec))...)
			require.NoError(t, produce(t, producer, topic,
				&kgo.Record{Key: []byte{}, Timestamp: now},
				&kgo.Record{Key: []byte("k"), Value: []byte("v" + padding), Headers: []kgo.RecordHeader{{Key: "h"}}, Timestamp: now}))

			got := consume(t, addr, topic, 2, opts...)
			require.Equal(t, []any{[]byte{}, []byte(nil), now}, []any{got[0].Key, got[0].Value, got[0].Timestamp}, topic)
			want := []any{"k!", "V" + padding, []kgo.RecordHeader{{Key: "h"}, {Key: "seen", Value: []byte(topic + "/0 me")}}, now.Add(-time.Hour)}
			if side == "neither" {
				want = []any{"k", "v" + padding, []kgo.RecordHeader{{Key: "h"}}, now}
			}
			require.Equal(t, want, []any{string(got[1].Key), string(got[1].Value), got[1].Headers, got[1].Timestamp}, topic)
			require.EqualValues(t, i, got[1].Attrs.CompressionType(), topic)
			id, _, err := producer.ProducerID(t.Context())
			require.NoError(t, err)
			require.Equal(t, id, got[1].ProducerID, topic)
		}
	}
}

func TestFiltersStack(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t,
		plugin.New("outer", plugin.Filter{Topics: []string{"*"}, Produce: appending(" p1"), Fetch: appending(" f1")}),
		plugin.New("inner", plugin.Filter{Topics: []string{"?"}, Produce: appending(" p2"), Fetch: appending(" f2")}))
	createTopics(t, addr, "t")
	require.NoError(t, produce(t, newClient(t, addr, kgo.ManualFlushing()), "t", values("v")...))
	require.Equal(t, []string{"0 v p1 p2 f2 f1"}, summary(consume(t, addr, "t", 1)))
}

func TestIdempotentProducerContinuesAfterRejection(t *testing.T) {
	t.Parallel()
	var registry *prometheus.Registry
	addr := gatewaytest.Start(t, fx.Populate(&registry),
		plugin.New("mark", plugin.Filter{Topics: []string{"t"}, Produce: appending("!")}),
		plugin.New("check", plugin.Filter{Topics: []string{"t"}, Produce: rejectBad}))
	createTopics(t, addr, "t")
	producer := newClient(t, addr, kgo.ManualFlushing())
	require.NoError(t, produce(t, producer, "t", values("a", "b")...))
	require.ErrorIs(t, produce(t, producer, "t", values("c", "bad")...), kerr.InvalidRecord)
	require.NoError(t, produce(t, producer, "t", values("d")...))
	require.Equal(t, []string{"0 a!", "1 b!", "2 d!"}, summary(consume(t, addr, "t", 3)))
	require.NoError(t, testutil.GatherAndCompare(registry, strings.NewReader(`
# HELP kafka_gateway_filter_rejected_records_total Records that a filter rejected on Produce or left out on Fetch.
# TYPE kafka_gateway_filter_rejected_records_total counter
kafka_gateway_filter_rejected_records_total{api="Fetch",plugin="check"} 0
kafka_gateway_filter_rejected_records_total{api="Fetch",plugin="mark"} 0
kafka_gateway_filter_rejected_records_total{api="Produce",plugin="check"} 1
kafka_gateway_filter_rejected_records_total{api="Produce",plugin="mark"} 0
`), "kafka_gateway_filter_rejected_records_total"))
}

// batchOf returns a batch as a producer without an id sends it.
func batchOf(codec record.Codec, values ...string) []byte {
	return batchAt(time.Now(), codec, values...)
}

func batchAt(at time.Time, codec record.Codec, values ...string) []byte {
	var build record.Builder
	build.Begin(nil, record.Start{BaseTimestamp: at.UnixMilli(), Codec: codec})
	for i, value := range values {
		build.Add(&record.Record{OffsetDelta: int32(i), Value: []byte(value)})
	}
	return build.Finish(-1)
}

// send sends one Produce request with a batch for each pair of topic and batch.
func send(t *testing.T, addr string, topics []string, batches ...[]byte) []kmsg.ProduceResponseTopic {
	t.Helper()
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	for i, topic := range topics {
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batches[i]}}})
	}
	resp, err := req.RequestWith(t.Context(), newClient(t, addr, kgo.MaxVersions(kversion.V2_8_0())).SeedBrokers()[0])
	require.NoError(t, err)
	return resp.Topics
}

func TestRejectionListsRecords(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t,
		plugin.New("check", plugin.Filter{Topics: []string{"t"}, Produce: rejectBad}),
		plugin.New("inner", plugin.Filter{Topics: []string{"t"}, Produce: rejectBad}))
	createTopics(t, addr, "t", "other")
	got := send(t, addr, []string{"t", "other"}, batchOf(record.None, "a", "bad1", "b", "bad2"), batchOf(record.None, "bad"))
	p := got[0].Partitions[0]
	require.Equal(t, kerr.InvalidRecord.Code, p.ErrorCode)
	require.Equal(t, "Plugin check rejected record 1: bad1 is not allowed", *p.ErrorMessage)
	require.Equal(t, []kmsg.ProduceResponseTopicPartitionErrorRecord{
		{RelativeOffset: 1, ErrorMessage: new("bad1 is not allowed")}, {RelativeOffset: 3, ErrorMessage: new("bad2 is not allowed")},
	}, p.ErrorRecords)
	require.Zero(t, got[1].Partitions[0].ErrorCode, "other partitions are stored")

	many := strings.Fields(strings.Repeat("bad ", 1500))
	require.Len(t, send(t, addr, []string{"t"}, batchOf(record.None, many...))[0].Partitions[0].ErrorRecords, 1000)

	// The last entry of a repeated partition counts.
	good, bad := batchOf(record.None, "good"), batchOf(record.None, "bad")
	require.Equal(t, kerr.InvalidRecord.Code, send(t, addr, []string{"t", "t"}, good, bad)[0].Partitions[0].ErrorCode)
	require.Zero(t, send(t, addr, []string{"t", "t"}, bad, good)[0].Partitions[0].ErrorCode)
	require.Equal(t, []string{"0 good"}, summary(consume(t, addr, "t", 1)))
}

func TestProduceChecksStillApply(t *testing.T) {
	t.Parallel()
	var seen events
	addr := gatewaytest.Start(t, gatewaytest.Authorizer(denying("secret")),
		plugin.New("grow", plugin.Filter{Topics: []string{"*"}, Produce: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
			seen.add(r.Topic)
			if string(r.Value) == "grow" {
				r.Value = make([]byte, 2<<20)
			}
			r.Key = []byte("changed")
			return nil
		}}))
	createTopics(t, addr, "t", "secret")
	good := batchOf(record.None, "value")
	corrupt := bytes.Clone(good)
	corrupt[len(corrupt)-2]++
	for _, c := range []struct {
		topic string
		batch []byte
		want  *kerr.Error
	}{
		{"secret", good, kerr.TopicAuthorizationFailed},
		{"missing", good, kerr.UnknownTopicOrPartition},
		{"t", corrupt, kerr.CorruptMessage},
		{"t", good[:30], kerr.InvalidRecord},
		{"t", append(bytes.Clone(good), good...), kerr.InvalidRecord},
		{"t", batchOf(record.None, "grow"), kerr.MessageTooLarge},
		{"t", batchOf(record.Zstd, strings.Repeat("x", 33<<20)), kerr.MessageTooLarge},
	} {
		require.Equal(t, c.want, kerr.TypedErrorForCode(send(t, addr, []string{c.topic}, c.batch)[0].Partitions[0].ErrorCode))
	}
	require.NotContains(t, seen.all(), "secret")
}

func TestRejectionWithoutAcks(t *testing.T) {
	t.Parallel()
	failures := make(chan error, 1)
	addr := gatewaytest.Start(t,
		plugin.New("watch", plugin.Around(func(ctx context.Context, _ handler.Call, _ *kmsg.ProduceRequest, next plugin.Next[*kmsg.ProduceResponse]) (*kmsg.ProduceResponse, error) {
			resp, err := next(ctx)
			failures <- err
			return resp, err
		})),
		plugin.New("check", plugin.Filter{Topics: []string{"t"}, Produce: rejectBad}))
	createTopics(t, addr, "t")
	producer := newClient(t, addr, kgo.ManualFlushing(), kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	require.NoError(t, produce(t, producer, "t", values("good")...))
	require.NoError(t, <-failures)
	require.NoError(t, produce(t, producer, "t", values("bad")...))
	err := <-failures
	require.ErrorAs(t, err, new(*handler.Refusal))
	require.ErrorContains(t, err, "Plugin check rejected record 0: bad is not allowed")
}

// hidingTopic returns a gateway whose topic t shows only the records at offsets 3 and 8.
func hidingTopic(t *testing.T) (addr string) {
	addr = gatewaytest.Start(t, plugin.New("hide", plugin.Filter{Topics: []string{"t"}, Fetch: rejectBad}))
	createTopics(t, addr, "t")
	for _, batch := range [][]string{{"bad", "bad"}, {"bad", "a", "bad"}, {"bad"}, {"bad", "bad"}, {"b"}} {
		require.Zero(t, send(t, addr, []string{"t"}, batchOf(record.None, batch...))[0].Partitions[0].ErrorCode)
	}
	return addr
}

func TestConsumerAdvancesPastRejectedRecords(t *testing.T) {
	t.Parallel()
	addr := hidingTopic(t)
	require.Equal(t, []string{"3 a", "8 b"}, summary(consume(t, addr, "t", 2)))
	oneBatchAtATime := kgo.FetchMaxPartitionBytes(1)
	require.Equal(t, []string{"3 a", "8 b"}, summary(consume(t, addr, "t", 2, oneBatchAtATime)))
}

// An error that is not a rejection must not make the consumer skip the record.
func TestFailingFilterLosesNothing(t *testing.T) {
	t.Parallel()
	failOnce := func() filterFunc {
		var failed atomic.Bool
		return func(context.Context, handler.Call, *plugin.Record) error {
			if !failed.Swap(true) {
				return errors.New("key server is down")
			}
			return nil
		}
	}
	log, logs := captureLog()
	addr := gatewaytest.Start(t, log, plugin.New("flaky", plugin.Filter{Topics: []string{"t"}, Produce: failOnce(), Fetch: failOnce()}))
	createTopics(t, addr, "t")
	require.NoError(t, produce(t, newClient(t, addr, kgo.ManualFlushing()), "t", values("a", "b")...))
	require.Equal(t, []string{"0 a", "1 b"}, summary(consume(t, addr, "t", 2)))
	require.Contains(t, closeReason(t, logs)["error"], `plugin "flaky": filter topic "t", partition 0: key server is down`)
}

// The handler fills the frame, and the filter then makes the records larger.
func TestGrownResponseFitsLimits(t *testing.T) {
	t.Parallel()
	log, logs := captureLog()
	addr := gatewaytest.Start(t, log, gatewaytest.Config(func(c *app.Config) { c.Server.MaxFrameSize = 256 << 10 }),
		plugin.New("grow", plugin.Filter{Topics: []string{"grown"}, Fetch: appending(strings.Repeat("x", 100<<10))}))
	createTopics(t, addr, "grown", "plain")
	for range 10 {
		send(t, addr, []string{"grown", "plain"}, batchOf(record.None, "v"), batchOf(record.None, strings.Repeat("p", 50<<10)))
	}
	offsets := map[string][]int64{}
	for _, r := range consume(t, addr, "grown", 20, kgo.ConsumeTopics("grown", "plain")) {
		offsets[r.Topic] = append(offsets[r.Topic], r.Offset)
	}
	all := []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	require.Equal(t, map[string][]int64{"grown": all, "plain": all}, offsets)
	require.Empty(t, logs.FilterMessage("connection closed").All())
}

func TestUnreadableBatchIsNotSentUnfiltered(t *testing.T) {
	t.Parallel()
	log, logs := captureLog()
	addr := gatewaytest.Start(t, log, plugin.New("mask", plugin.Filter{Topics: []string{"t"}, Fetch: appending("!")}))
	createTopics(t, addr, "t")
	send(t, addr, []string{"t"}, batchOf(record.None, "a"))
	send(t, addr, []string{"t"}, batchOf(record.Zstd, strings.Repeat("x", 33<<20)))
	client := newClient(t, addr, kgo.ConsumeTopics("t"), kgo.KeepRetryableFetchErrors())
	require.Equal(t, []string{"0 a!"}, summary(client.PollFetches(t.Context()).Records()))
	require.ErrorIs(t, client.PollFetches(t.Context()).Err(), kerr.CorruptMessage)
	require.Equal(t, int64(1), logs.FilterMessageSnippet("cannot filter").All()[0].ContextMap()["offset"])
}
