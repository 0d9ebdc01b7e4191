package embedded_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// The state of these producers takes several commits.
func TestLargeCheckpointIsComplete(t *testing.T) {
	t.Parallel()
	const partitions, producers = 6, 4500
	b := newBox(t, nil, withoutSync())
	topic, err := b.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: partitions})
	require.NoError(t, err)
	for i := range int32(partitions) {
		for id := range int64(producers) {
			die(appendOne(b.store, backend.Partition{Topic: topic.ID, Index: i}, recordtest.Values("x").From(id, 0, 0)).Err)
		}
	}
	require.NoError(t, b.store.Tick())
	for i := range int32(partitions) { // the next checkpoint has only what has changed since
		put(b, backend.Partition{Topic: topic.ID, Index: i}, recordtest.Values("x"))
	}
	b.reopen()
	for i := range int32(partitions) {
		known, err := b.store.DescribeProducers(t.Context(), backend.Partition{Topic: topic.ID, Index: i})
		require.NoError(t, err)
		require.Equal(t, producers, len(known))
	}
}
