package features

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/storage"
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

// A new group finds the progress of others through an index, which its first use builds and later commits extend.
func TestANewShareGroupOnIggyStartsAfterTheProgressOfOthers(t *testing.T) {
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		var store backend.Backend
		addr := gatewaytest.Start(t, gatewaytest.Iggy(start(t).Address(), "queue"), fx.Populate(&store))
		client, err := kgo.NewClient(kgo.SeedBrokers(addr))
		require.NoError(t, err)
		defer client.Close()
		admin := kadm.NewClient(client)
		topics, err := admin.CreateTopics(t.Context(), 1, 1, nil, "early", "late", "unread", "forgotten")
		require.NoError(t, err)
		for topic := range topics {
			require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic}, &kgo.Record{Topic: topic}).FirstErr())
		}
		commit := func(topic string) {
			require.NoError(t, admin.CommitAllOffsets(t.Context(), "reader-of-"+topic, kadm.Offsets{topic: {0: {Topic: topic, At: 1, LeaderEpoch: -1}}}))
		}
		startIn := func(topic string) int64 {
			group := "workers-of-" + topic
			fetched, err := (&kmsg.ShareFetchRequest{
				GroupID: &group, MemberID: new("m"), MaxBytes: 1 << 20, MaxRecords: 1, BatchSize: 1,
				Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topics[topic].ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
			}).RequestWith(t.Context(), client)
			require.NoError(t, err)
			require.Zero(t, fetched.ErrorCode)
			described, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}).RequestWith(t.Context(), client)
			require.NoError(t, err)
			require.Len(t, described.Groups[0].Topics, 1)
			return described.Groups[0].Topics[0].Partitions[0].StartOffset
		}

		commit("early")
		commit("forgotten")
		require.EqualValues(t, 1, startIn("early"))
		require.Zero(t, startIn("unread"))
		commit("late")
		require.EqualValues(t, 1, startIn("late"))
		_, err = admin.DeleteGroup(t.Context(), "reader-of-forgotten")
		require.NoError(t, err)
		require.Zero(t, startIn("forgotten"))

		groups, err := storage.GroupsOfTopic(t.Context(), store, uuid.UUID(topics["late"].ID))
		require.NoError(t, err)
		require.Equal(t, []string{"reader-of-late"}, groups, "the lookup does not visit the groups of other topics")
	})
}
