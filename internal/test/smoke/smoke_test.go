package smoke_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestSmoke is the one test of `make test` with a real client. The packages of `make test-system` go into detail.
func TestSmoke(t *testing.T) {
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		smoke(t, gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
			c.Storage.Backend, c.Storage.Dir = string(chosen.Embedded), dir
		})))
	})
	t.Run("stand-in", func(t *testing.T) {
		t.Parallel()
		smoke(t, gatewaytest.Start(t, gatewaytest.Iggy(iggytest.StandIn(t).Address(), "kafka")))
	})
}

// smoke produces two records, and lets a group member copy each in a transaction that commits its offset.
func smoke(t *testing.T, addr string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	created, err := admin.CreateTopics(ctx, 1, 1, nil, "in", "out")
	require.NoError(t, err)
	require.NoError(t, created.Error())
	client.AddConsumeTopics("out")

	copier, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(addr), kgo.TransactionalID("copier"),
		kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics("in"), kgo.FetchMaxWait(100*time.Millisecond))
	require.NoError(t, err)
	defer copier.Close()

	for i, value := range []string{"first", "second"} {
		require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "in", Value: []byte(value)}).FirstErr())
		original := onlyRecord(t, copier.PollFetches(ctx))
		require.NoError(t, copier.Begin())
		require.NoError(t, copier.ProduceSync(ctx, &kgo.Record{Topic: "out", Value: original.Value}).FirstErr())
		committed, err := copier.End(ctx, kgo.TryCommit)
		require.NoError(t, err)
		require.True(t, committed)

		require.Equal(t, value, string(onlyRecord(t, client.PollFetches(ctx)).Value))
		offsets, err := admin.FetchOffsets(kadm.RequireStable(ctx), "copiers")
		require.NoError(t, err)
		require.EqualValues(t, i+1, offsets["in"][0].At)
	}
}

func onlyRecord(t *testing.T, fetches kgo.Fetches) *kgo.Record {
	t.Helper()
	require.NoError(t, fetches.Err())
	require.Len(t, fetches.Records(), 1)
	return fetches.Records()[0]
}
