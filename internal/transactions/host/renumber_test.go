package host_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/internal/transactions/producerid"
)

// The fixture's producer has an ID from before an upgrade, which a client of Kafka may hold too.
func TestNewProducerGetsNoIDThatWasCountedFromZero(t *testing.T) {
	run(t, func(f *fixture) {
		old, start := f.producer, producerid.Start()
		f.store.CountFrom(start)
		f.crash()

		bumped, code := f.host.Init(f.Context(), transaction.InitRequest{ID: id, Timeout: timeout, Current: old})
		require.Equal(f, transaction.None, code)
		require.Equal(f, transaction.Producer{ID: old.ID, Epoch: old.Epoch + 1}, bumped, "a running producer keeps its ID")
		f.producer = bumped
		require.Equal(f, transaction.None, f.write(p0))

		successor := f.mustInit(id)
		require.Greater(f, successor.ID, start)
		open, err := f.store.OpenTransactions(f.Context())
		require.NoError(f, err)
		require.Empty(f, open, "the predecessor's transaction is aborted")
		require.Equal(f, transaction.InvalidProducerIDMapping, f.write(p0))
		_, code = f.host.Init(f.Context(), transaction.InitRequest{ID: id, Timeout: timeout, Current: bumped})
		require.Equal(f, transaction.ProducerFenced, code, "the predecessor cannot recover")

		require.Equal(f, transaction.Producer{ID: successor.ID, Epoch: 1}, f.mustInit(id), "the ID changes only once")
	})
}

func TestStoreThatCountsFromZeroKeepsItsIDs(t *testing.T) {
	run(t, func(f *fixture) {
		f.crash()
		require.Equal(f, transaction.Producer{ID: f.producer.ID, Epoch: f.producer.Epoch + 1}, f.mustInit(id))
	})
}
