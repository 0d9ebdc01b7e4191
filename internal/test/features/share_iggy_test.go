package features

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// The Iggy backend builds batches as large as a read allows. A member must not get the whole backlog.
func TestBacklogInIggyIsDeliveredInPortions(t *testing.T) {
	const backlog, maxRecords = 3000, 100
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		addr := gatewaytest.Start(t, gatewaytest.Iggy(start(t).Address(), "queue"), gatewaytest.Config(func(c *app.Config) { c.Iggy.CacheBytes = 0 }))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic("jobs"), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchMaxBytes(8<<10))
		require.NoError(t, err)
		defer client.Close()
		records := make([]*kgo.Record, backlog)
		for i := range records {
			records[i] = &kgo.Record{Value: make([]byte, 100)}
			_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(records[i].Value)
		}
		require.NoError(t, client.ProduceSync(ctx, records...).FirstErr())
		reset := kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "jobs", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
		}}
		altered, err := reset.RequestWith(ctx, client)
		require.NoError(t, err)

		fetch := kmsg.ShareFetchRequest{
			GroupID: new("g"), MemberID: new("m"), MaxBytes: 50 << 20, MaxRecords: maxRecords, BatchSize: backlog, MaxWaitMillis: 60_000,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: altered.Topics[0].TopicID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
		}
		for ; fetch.ShareSessionEpoch < 3; fetch.ShareSessionEpoch++ {
			fetched, err := fetch.RequestWith(ctx, client)
			require.NoError(t, err)
			acquired := fetched.Topics[0].Partitions[0].AcquiredRecords
			require.Len(t, acquired, 1)
			require.Less(t, acquired[0].LastOffset-acquired[0].FirstOffset, int64(3*maxRecords))
		}
	})
}
