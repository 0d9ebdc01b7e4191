package e2e

import (
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

// Large responses are sent from the segment file, and must not differ from a copy. Three producers' transactions
// interleave, and one stays open. After the restart, the batches no longer count as recent.
func TestReadCommittedFetchFromAFile(t *testing.T) {
	t.Parallel()
	var store backend.Backend
	dir := t.TempDir()
	gateway := gatewaytest.Run(t, fx.Populate(&store), gatewaytest.Config(func(c *app.Config) {
		c.Storage.Backend, c.Storage.Dir, c.Storage.Sync = "embedded", dir, false
	}))
	topic, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
	require.NoError(t, err)
	writeInterleavedTransactions(t, gateway.Addr())
	for range 2 {
		requireFetchesEqualCopies(t, gateway.Addr(), store, backend.Partition{Topic: topic.ID})
		gateway.Restart()
	}
}

func writeInterleavedTransactions(t *testing.T, addr string) {
	random := rand.New(rand.NewPCG(1, 2))
	producers := lists.Map([]string{"a", "b", "c"}, func(id string) *kgo.Client {
		producer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID(id), kgo.DefaultProduceTopic("t"),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
		require.NoError(t, err)
		t.Cleanup(producer.Close)
		require.NoError(t, producer.BeginTransaction())
		return producer
	})
	for range 60 {
		producer := producers[random.IntN(len(producers))]
		value := strings.Repeat("v", 30_000+random.IntN(30_000))
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		if random.IntN(3) == 0 {
			require.NoError(t, producer.EndTransaction(t.Context(), random.IntN(2) == 0))
			require.NoError(t, producer.BeginTransaction())
		}
	}
}

func requireFetchesEqualCopies(t *testing.T, addr string, store backend.Backend, at backend.Partition) {
	const maxBytes = 400_000
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer conn.Close()
	client := rawclient.New(conn, "test")
	transactions, ok := store.(backend.Transactions)
	require.True(t, ok)
	stable, err := transactions.Stable(t.Context(), at)
	require.NoError(t, err)
	require.Greater(t, len(stable.Aborted), 3)
	require.Less(t, stable.LastStable, stable.End)
	for offset := range stable.LastStable {
		copied, _, err := store.Read(t.Context(), backend.Read{Partition: at, Offset: offset, MaxBytes: maxBytes})
		require.NoError(t, err)
		decided, aborted := stable.Committed(copied)

		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, maxBytes
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.SessionEpoch, req.IsolationLevel = 12, -1, 1
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := client.Call(req)
		require.NoError(t, err)
		got := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.True(t, string(decided) == string(got.RecordBatches), "the batches from offset %d", offset)
		require.Len(t, got.AbortedTransactions, len(aborted), "from offset %d", offset)
		for i, want := range aborted {
			require.Equal(t, want.ProducerID, got.AbortedTransactions[i].ProducerID)
			require.Equal(t, want.FirstOffset, got.AbortedTransactions[i].FirstOffset)
		}
	}
}
