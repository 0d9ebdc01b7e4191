package plugins

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
)

func TestWrapperWithoutUnwrapHidesAbortedRecords(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, fx.Decorate(func(b backend.Backend) backend.Backend { return struct{ backend.Backend }{b} }))
	createTopics(t, addr, "t")
	producer := newClient(t, addr, kgo.TransactionalID("id"), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	write := func(value string, end kgo.TransactionEndTry) {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), end))
	}
	write("aborted", kgo.TryAbort)
	write("committed", kgo.TryCommit)

	first := func(level kgo.IsolationLevel) string {
		fetches := newClient(t, addr, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(level)).PollRecords(t.Context(), 1)
		require.NoError(t, fetches.Err())
		return string(fetches.Records()[0].Value)
	}
	require.Equal(t, "aborted", first(kgo.ReadUncommitted()))
	require.Equal(t, "committed", first(kgo.ReadCommitted()))
}
