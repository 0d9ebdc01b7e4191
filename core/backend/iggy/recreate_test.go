package iggy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

// Iggy reuses the id of a deleted topic, and server 0.9 removes the old partitions only after
// it has responded.
func TestRecreatedTopicIsEmpty(t *testing.T) {
	eachServer(t, func(t *testing.T, b *box) {
		const partitions = 20
		for round := range 5 {
			topic, err := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: partitions})
			require.NoError(t, err)
			for index := int32(partitions - 1); index >= 0; index-- {
				bounds, err := b.store.Bounds(t.Context(), backend.Partition{Topic: topic.ID, Index: index})
				require.NoError(t, err)
				require.Zero(t, bounds.End, "round %d, partition %d", round, index)
			}
			for index := range int32(partitions) {
				appended := b.append(backend.Partition{Topic: topic.ID, Index: index}, "value")
				require.NoError(t, appended.Err)
				require.Zero(t, appended.BaseOffset)
			}
			require.NoError(t, b.store.DeleteTopic(t.Context(), topic.ID))
		}
	})
}
