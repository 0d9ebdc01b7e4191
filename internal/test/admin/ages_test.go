package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/groups/lag"
)

func TestAgesOnEveryBackend(t *testing.T) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) { testAges(t, nil) })
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		for _, format := range iggytest.Formats(iggytest.VersionOf(server)) {
			testAges(t, map[string]*string{"iggy.format": new(string(format))}, gatewaytest.Iggy(server.Address(), string(format)))
		}
	})
}

// testAges dates records by their timestamps alone, as a gateway does after a restart.
func testAges(t *testing.T, configs map[string]*string, opts ...fx.Option) {
	var store backend.Backend
	g := gatewaytest.Run(t, append(opts, fx.Populate(&store))...)
	defer g.Stop()
	client, err := kgo.NewClient(kgo.SeedBrokers(g.Addr()), kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("producer"))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, configs, "orders")
	require.NoError(t, err)
	write := func(age time.Duration, end kgo.TransactionEndTry) (offset int64) {
		require.NoError(t, client.BeginTransaction())
		r, err := client.ProduceSync(t.Context(), &kgo.Record{Timestamp: time.Now().Add(-age), Value: []byte("v")}).First()
		require.NoError(t, err)
		require.NoError(t, client.EndTransaction(t.Context(), end))
		return r.Offset
	}
	first := write(4*time.Hour, kgo.TryCommit)
	write(3*time.Hour, kgo.TryAbort)
	last := write(2*time.Hour, kgo.TryCommit)
	write(time.Hour, kgo.TryAbort)
	require.NoError(t, client.BeginTransaction())
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("undecided")).FirstErr())

	reporter := lag.Reporter{Ages: lag.NewAges(store), Store: store}
	anything := func(string) bool { return true }
	for committed, want := range map[int64]time.Duration{first: 4 * time.Hour, first + 1: 2 * time.Hour, last + 1: 0} {
		require.NoError(t, admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"orders": {0: {Topic: "orders", At: committed}}}))
		var got lag.PartitionAge
		require.Eventually(t, func() bool { // on a busy machine, a read may time out
			report, err := reporter.Report(t.Context(), []lag.Asked{{Name: []byte("g")}}, lag.Access{Group: anything, Topic: anything})
			if err != nil || len(report[0]) == 0 {
				return false
			}
			got = report[0][0]
			return got.Age != lag.UnknownAge
		}, time.Minute, 10*time.Millisecond)
		require.Equal(t, want, got.Age.Truncate(time.Hour), "at offset %d", committed)
		require.NotZero(t, got.Committed)
	}
}
