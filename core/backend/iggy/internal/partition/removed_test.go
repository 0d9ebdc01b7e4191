package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// The last checkpoint of a store no longer includes such a partition.
func TestEndOfARemovedPartitionIsStoredDuringShutdown(t *testing.T) {
	t.Parallel()
	f := newFakes(t, withoutFences)
	topic := f.Create("t", 2)
	p, err := f.partition(t.Context(), backend.Partition{Topic: topic.ID, Index: 1})
	require.NoError(t, err)
	p.bounds.ObserveDurable(7)

	held := make(chan struct{})
	go func() {
		_ = f.env.checkpointing.Exclusively(t.Context(), func() error {
			close(held)
			<-f.env.Tasks.Context().Done()
			return nil
		})
	}()
	<-held
	shrunk := *p.Topic()
	shrunk.Info.Partitions = 1
	f.Logs.Update(catalog.Changes{topic.ID: &shrunk})
	require.NoError(t, f.Store.Close())

	end, err := metastore.ReadNumber(f.Journal, metastore.PartitionKey(metastore.KeyEnd, p.ID))
	require.NoError(t, err)
	require.EqualValues(t, 7, end)
}
