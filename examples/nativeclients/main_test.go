package main

import (
	"strings"
	"testing"
	"time"

	"github.com/apache/iggy/foreign/go/client"
	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// shared is the topic orders, with a gateway for Kafka clients.
type shared struct {
	*testing.T
	url, bootstrap string
}

// share skips the test unless IGGY_SERVER_0_10 names a server.
func share(t *testing.T, partitions int32) shared {
	address := iggytest.Real(t, iggytest.At(iggytest.V010)).Address()
	s := shared{t, "iggy://" + iggytest.Username + ":" + iggytest.Password + "@" + address, gatewaytest.Start(t, gatewaytest.Iggy(address, "kafka"))}
	_, err := kadm.NewClient(s.kafka()).CreateTopic(t.Context(), partitions, 1, nil, "orders")
	require.NoError(t, err)
	return s
}

func (s shared) kafka(opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.bootstrap), kgo.DefaultProduceTopic("orders"))...)
	require.NoError(s, err)
	s.Cleanup(c.Close)
	return c
}

func (s shared) run(command, input string) string {
	var out strings.Builder
	require.NoError(s, run(s.Context(), s.url, strings.Fields(command), strings.NewReader(input), &out))
	return out.String()
}

func TestKafkaClientsGetKeysInTheirOwnPartitions(t *testing.T) {
	s := share(t, 5)
	long := strings.Repeat("k", 300) // it needs an envelope
	s.run("produce kafka orders", "a 1\nb 2\nc\n"+long+" 4\n")
	want := map[string][]byte{"a": []byte("1"), "b": []byte("2"), "c": nil, long: []byte("4")}

	kafka := s.kafka(kgo.ConsumeTopics("orders"))
	var records []*kgo.Record
	for len(records) < len(want) {
		fetches := kafka.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	got := map[string][]byte{}
	for _, r := range records {
		got[string(r.Key)] = r.Value
		same, err := kafka.ProduceSync(t.Context(), &kgo.Record{Key: r.Key}).First()
		require.NoError(t, err)
		require.Equal(t, same.Partition, r.Partition)
	}
	require.Equal(t, want, got)
}

func TestConsumerGetsOnlyCommittedRecords(t *testing.T) {
	s := share(t, 1)
	begin := func(id, value string) *kgo.Client {
		producer := s.kafka(kgo.TransactionalID(id))
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.KeyStringRecord(id, value)).FirstErr())
		return producer
	}
	// The coordinator may write a marker after its response, but before the producer's next transaction.
	end := func(producer *kgo.Client, outcome kgo.TransactionEndTry) {
		require.NoError(t, producer.EndTransaction(t.Context(), outcome))
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord("never committed")).FirstErr())
	}
	s.run("produce kafka orders", "native first\n")
	slow := begin("slow", "committed")
	end(begin("fast", "aborted"), kgo.TryAbort)
	require.Equal(t, "native first\n", s.run("consume kafka orders billing", ""))

	end(slow, kgo.TryCommit)
	require.Equal(t, "slow committed\n", s.run("consume kafka orders billing", ""))
}

func TestPositionsFollowTheLastProcessedMessage(t *testing.T) {
	s, ctx := share(t, 3), t.Context()
	options, err := client.ParseConnectionString(s.url)
	require.NoError(t, err)
	iggy, err := client.NewIggyClient(client.WithTcp(options...))
	require.NoError(t, err)
	defer iggy.Close()
	require.NoError(t, iggy.Connect(ctx))
	orders, err := findTopic(ctx, iggy, "kafka", "orders")
	require.NoError(t, err)
	group, err := iggcon.NewIdentifier("billing")
	require.NoError(t, err)
	_, err = iggy.CreateConsumerGroup(ctx, orders.stream, orders.id, "billing")
	require.NoError(t, err)
	require.NoError(t, iggy.JoinConsumerGroup(ctx, orders.stream, orders.id, group))
	for partition := range uint32(2) {
		m, err := iggcon.NewIggyMessage([]byte("v"))
		require.NoError(t, err)
		_, err = iggy.SendMessages(ctx, orders.stream, orders.id, iggcon.PartitionId(partition), []message.Message{m})
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool { // Iggy refuses until it has assigned the partition
		return iggy.StoreConsumerOffset(ctx, iggcon.NewGroupConsumer(group), orders.stream, orders.id, 0, new(uint32(0))) == nil
	}, time.Minute, 10*time.Millisecond)

	require.Equal(t, `{"group":"billing","topic":"shop.orders","partition":0,"offset":1}
{"group":"billing","topic":"shop.orders","partition":1,"offset":0}
{"group":"billing","topic":"shop.orders","partition":2,"offset":0}
`, s.run("positions kafka orders billing shop.orders", ""))
	require.Error(t, run(ctx, s.url, strings.Fields("positions kafka orders mistyped orders"), nil, t.Output()))
}

// inEpoch returns a message with the user headers of producer 7, as the package comment of message describes them.
func inEpoch(epoch byte, offset uint64, label string) message.Message {
	header := func(key, value string) string {
		return "\x02" + string(rune(len(key))) + "\x00\x00\x00" + key + "\x01" + string(rune(len(value))) + "\x00\x00\x00" + value
	}
	producer := []byte{7, 0, 0, 0, 0, 0, 0, 0, epoch, 0}
	headers := header("kafka.v", "\x01") + header("kafka.txn", label) + header("kafka.producer", string(producer))
	return message.Message{Header: iggcon.MessageHeader{Offset: offset}, Payload: make([]byte, 4), UserHeaders: []byte(headers)}
}

func TestLaterMarkerDoesNotReplaceALostOne(t *testing.T) {
	open := openTransactions{}
	require.False(t, open.mayLackMarker(inEpoch(0, 65537, "record"), 1), "a gap between transactions")
	open.add(inEpoch(0, 3, "record"))
	require.False(t, open.mayLackMarker(inEpoch(0, 4, "record"), 4))
	require.False(t, open.mayLackMarker(inEpoch(1, 4, "commit"), 4))
	require.True(t, open.mayLackMarker(inEpoch(1, 4, "record"), 4), "a new epoch")
	require.True(t, open.mayLackMarker(inEpoch(0, 65540, "record"), 4), "a gap")
	require.True(t, open.mayLackMarker(inEpoch(0, 65540, "commit"), 4), "a gap")
}

func TestAbortedRecordsAreDropped(t *testing.T) {
	at := func(offset uint64, label string) message.Message { return inEpoch(0, offset, label) }
	open := openTransactions{}
	require.Empty(t, open.add(at(3, "record")))
	require.EqualValues(t, 3, open.firstOffset(4))
	require.Empty(t, open.add(at(4, "abort")))
	require.Empty(t, open.add(at(5, "record")))
	require.Equal(t, []message.Message{at(5, "record")}, open.add(at(6, "commit")))
	require.EqualValues(t, 7, open.firstOffset(7))
}
