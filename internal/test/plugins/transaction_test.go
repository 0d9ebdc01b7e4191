package plugins

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/txntest"
	"github.com/iggykafka/gateway/plugin"
)

// The transactions are written through a decorator, which must keep that capability.
func TestFetchFilterKeepsMarkers(t *testing.T) {
	t.Parallel()
	var store backend.Backend
	addr := gatewaytest.Start(t, fx.Populate(&store), decorating("decorator", new(events)),
		plugin.New("mark", plugin.Filter{Topics: []string{"t"}, Fetch: appending("!")}),
		plugin.New("hide", plugin.Filter{Topics: []string{"t"}, Fetch: rejectBad}))
	topic, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
	require.NoError(t, err)
	p := backend.Partition{Topic: topic.ID}
	for i, txn := range []struct {
		value  string
		commit bool
	}{{"a", true}, {"bad", false}, {"aborted", false}, {"bad", true}, {"b", true}} {
		require.NoError(t, txntest.Append(t, store, p, recordtest.Values(txn.value).From(7, 0, int32(i))).Err)
		require.NoError(t, txntest.End(t, store, backend.Marker{Partition: p, ProducerID: 7, Commit: txn.commit}))
	}

	committed := kgo.FetchIsolationLevel(kgo.ReadCommitted())
	require.Equal(t, []string{"0 a!", "8 b!"}, summary(consume(t, addr, "t", 2, committed)))
	require.Equal(t, []string{"0 a!", "8 b!"}, summary(consume(t, addr, "t", 2, committed, kgo.FetchMaxPartitionBytes(1))))
	require.Equal(t, []string{"0 a!", "4 aborted!", "8 b!"}, summary(consume(t, addr, "t", 3)))
}

func TestFiltersPreserveTransactions(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t,
		plugin.New("mark", plugin.Filter{Topics: []string{"*"}, Produce: appending(" p"), Fetch: appending(" f")}),
		plugin.New("check", plugin.Filter{Topics: []string{"checked"}, Produce: rejectBad}),
		plugin.New("hide", plugin.Filter{Topics: []string{"t"}, Fetch: rejectBad}))
	createTopics(t, addr, "t", "checked")
	producer := newClient(t, addr, kgo.ManualFlushing(), kgo.TransactionalID("id"))
	transact := func(end kgo.TransactionEndTry, topic string, texts ...string) error {
		require.NoError(t, producer.BeginTransaction())
		err := produce(t, producer, topic, values(texts...)...)
		require.NoError(t, producer.EndTransaction(t.Context(), end))
		return err
	}
	// Each transaction's marker takes one offset.
	require.NoError(t, transact(kgo.TryCommit, "t", "a", "bad"))
	require.NoError(t, transact(kgo.TryAbort, "t", "bad"))
	require.NoError(t, transact(kgo.TryAbort, "t", "aborted"))
	require.ErrorIs(t, transact(kgo.TryAbort, "checked", "bad"), kerr.InvalidRecord)
	require.NoError(t, transact(kgo.TryCommit, "t", "b"))

	committed := kgo.FetchIsolationLevel(kgo.ReadCommitted())
	require.Equal(t, []string{"0 a p f", "7 b p f"}, summary(consume(t, addr, "t", 2, committed)))
	require.Equal(t, []string{"0 a p f", "7 b p f"}, summary(consume(t, addr, "t", 2, committed, kgo.FetchMaxPartitionBytes(1))))
	require.Equal(t, []string{"0 a p f", "5 aborted p f", "7 b p f"}, summary(consume(t, addr, "t", 3)))
}
