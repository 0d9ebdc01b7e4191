package plugins

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/plugin"
)

// The Iggy backend stores each record as a message, and builds new batches for a fetch.
func TestFiltersOnIggy(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, gatewaytest.Iggy(iggytest.StandIn(t).Address(), "filtered"), decorating("decorator", new(events)),
		plugin.New("mark", plugin.Filter{Topics: []string{"*"}, Produce: appending(" p"), Fetch: appending(" f")}),
		plugin.New("check", plugin.Filter{Topics: []string{"checked"}, Produce: rejectBad}),
		plugin.New("hide", plugin.Filter{Topics: []string{"t"}, Fetch: rejectBad}))
	createTopics(t, addr, "t", "checked")

	idempotent := newClient(t, addr, kgo.ManualFlushing())
	require.NoError(t, produce(t, idempotent, "checked", values("a", "b")...))
	require.ErrorIs(t, produce(t, idempotent, "checked", values("c", "bad")...), kerr.InvalidRecord)
	require.NoError(t, produce(t, idempotent, "checked", values("d")...))
	require.Equal(t, []string{"0 a p f", "1 b p f", "2 d p f"}, summary(consume(t, addr, "checked", 3)))

	transactional := newClient(t, addr, kgo.ManualFlushing(), kgo.TransactionalID("id"))
	transact := func(end kgo.TransactionEndTry, texts ...string) {
		require.NoError(t, transactional.BeginTransaction())
		require.NoError(t, produce(t, transactional, "t", values(texts...)...))
		require.NoError(t, transactional.EndTransaction(t.Context(), end))
	}
	// Each transaction's marker takes one offset.
	transact(kgo.TryCommit, "a", "bad")
	transact(kgo.TryAbort, "bad")
	transact(kgo.TryAbort, "aborted")
	transact(kgo.TryCommit, "b")
	committed := kgo.FetchIsolationLevel(kgo.ReadCommitted())
	require.Equal(t, []string{"0 a p f", "7 b p f"}, summary(consume(t, addr, "t", 2, committed)))
	require.Equal(t, []string{"0 a p f", "7 b p f"}, summary(consume(t, addr, "t", 2, committed, kgo.FetchMaxPartitionBytes(1))))
	require.Equal(t, []string{"0 a p f", "5 aborted p f", "7 b p f"}, summary(consume(t, addr, "t", 3)))
}
