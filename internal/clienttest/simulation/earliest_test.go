//go:build synctests

package simulation

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// The coordinator asks the leader of each partition for its log start offset.
func TestResetToEarliestWithSeveralGateways(t *testing.T) {
	const partitions, earliest = 6, -2
	sim.Run(t, func(t *testing.T) {
		d := sim.Start(t, sim.Spec{Mode: sim.Active, Gateways: 3, Iggy: iggytest.V010})
		client := d.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer client.Close()
		ctx, admin := t.Context(), kadm.NewClient(client)
		_, err := admin.CreateTopic(ctx, partitions, 1, nil, topic)
		require.NoError(t, err)
		var starts, resets kadm.Offsets
		for partition := range int32(partitions) {
			for range partitions + 1 {
				require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition}).FirstErr())
			}
			starts.AddOffset(topic, partition, int64(partition)+1, -1)
			resets.AddOffset(topic, partition, earliest, -1)
		}
		deleted, err := admin.DeleteRecords(ctx, starts)
		require.NoError(t, err)
		require.NoError(t, deleted.Error())
		topics, err := admin.ListTopics(ctx, topic)
		require.NoError(t, err)
		require.NotEqual(t, topics[topic].Partitions[0].Leader, topics[topic].Partitions[1].Leader)

		require.NoError(t, admin.CommitAllOffsets(ctx, "billing", resets))
		committed, err := admin.FetchOffsets(ctx, "billing")
		require.NoError(t, err)
		for partition, start := range starts[topic] {
			require.Equal(t, start.At, committed[topic][partition].At, "partition %d", partition)
		}
	})
}
