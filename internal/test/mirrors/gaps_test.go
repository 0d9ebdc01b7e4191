package mirrors_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// kafka-go misreads a response in which one empty batch follows another, as they do where one
// import ends in a gap and the next begins with one. Large batches are sent from their files.
func TestKafkaGoReadsAcrossGaps(t *testing.T) {
	eachBackend(t, func(t *testing.T, store fx.Option) {
		g := start(t, store)
		for topic, value := range map[string]string{"small": "v", "large": strings.Repeat("v", 200_000)} {
			g.create(topic)
			offsets, end := []int64{3, 10, 1 << 33}, int64(0)
			for _, offset := range offsets {
				b := recordtest.Values(value)
				b.BaseOffset = offset
				batches := slices.Concat(mirror.AppendGap(nil, end, offset), b.Bytes(), mirror.AppendGap(nil, offset+1, offset+3))
				require.Zero(t, g.send(topic, end, 0, batches).ErrorCode)
				end = offset + 3
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{g.addr}, Topic: topic, MaxWait: 500 * time.Millisecond})
			t.Cleanup(func() { cancel(); reader.Close() })
			next := func() int64 {
				m, err := reader.ReadMessage(ctx)
				require.NoError(t, err)
				require.Len(t, m.Value, len(value))
				return m.Offset
			}
			require.Equal(t, offsets, []int64{next(), next(), next()})
			require.NoError(t, g.alter(topic, mirror.Promote()))
			require.NoError(t, g.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
			require.Equal(t, end, next())
		}
	})
}

func TestShareGroupReadsAcrossGapsAndHoldsTheLogStart(t *testing.T) {
	eachBackend(t, func(t *testing.T, store fx.Option) {
		g := start(t, store)
		g.create("t")
		g.fill("t", 1<<34, 3, 1<<33, 1<<33+5)
		earliest := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g", Configs: []change{{Name: "share.auto.offset.reset", Value: new("earliest")}},
		}}}
		_, err := earliest.RequestWith(t.Context(), g.client)
		require.NoError(t, err)
		worker := g.connect(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(100*time.Millisecond))
		for _, offset := range []int64{3, 1 << 33, 1<<33 + 5} {
			require.Equal(t, offset, g.poll(worker, 1)[0].Offset)
			require.LessOrEqual(t, g.send("t", 1<<34, 1<<34, nil).LogStart, offset, "the record is not acknowledged yet")
		}
	})
}

// A transaction that has tried to write to a mirror can be aborted, and repeated after the promotion.
func TestTransactionEndsDespiteAMirror(t *testing.T) {
	eachBackend(t, func(t *testing.T, store fx.Option) {
		g := start(t, store)
		g.create("t")
		g.fill("t", 10, 3)
		producer := g.connect(kgo.TransactionalID("p"), kgo.RecordRetries(1), kgo.MetadataMinAge(10*time.Millisecond))
		require.NoError(t, producer.BeginTransaction())
		require.ErrorIs(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(), kerr.NotEnoughReplicas)
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
		require.Equal(t, mirror.ImportResult{End: 10}, g.send("t", 10, 0, nil))

		require.NoError(t, g.alter("t", mirror.Promote()))
		producer = g.connect(kgo.TransactionalID("p"))
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("own")}).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
		require.Equal(t, "own", string(g.poll(g.connect(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 2)[1].Value))
	})
}
