package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestTransactions(t *testing.T) {
	t.Parallel()
	s := &scenario{addr: gatewaytest.Start(t)}
	run := func(line string) string {
		return strings.Join(strings.Fields(s.run(t, strings.Fields(line))), " ")
	}
	run("topics create orders -p 2")
	s.produce(t, "orders", 1, 2)
	write := func(producer *kgo.Client, value string) {
		require.NoError(t, producer.BeginTransaction())
		for partition := range int32(2) {
			require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: partition, Value: []byte(value)}).FirstErr())
		}
	}
	begin := func(id string) *kgo.Client {
		producer, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		require.NoError(t, err)
		t.Cleanup(producer.Close)
		write(producer, id)
		return producer
	}
	stuck, healthy := begin("stuck"), begin("healthy")
	require.NoError(t, healthy.EndTransaction(t.Context(), kgo.TryCommit))

	require.Regexp(t, `COORDINATOR healthy \w+Commit \d+ \d+ stuck Ongoing \d+ \d+$`, run("transactions list"))
	require.Regexp(t, `COORDINATOR stuck Ongoing \d+ \d+$`, run("transactions list --state ongoing"))
	require.Contains(t, run("transactions list --state open"), "usage: --state: ")
	require.Regexp(t, `^transactional-id stuck state Ongoing .* started 2\S+Z timeout 10m0s TOPIC PARTITION FIRST-OFFSET orders 0 0 orders 1 2 `+
		`error: missing: TRANSACTIONAL_ID_NOT_FOUND`, run("transactions describe stuck missing"))

	require.Equal(t, "stuck would be aborted in 2 partitions", run("transactions abort stuck --dry-run"))
	require.Equal(t, "0 1", run("consume orders -p 1 -o :end --read-committed"))
	require.Regexp(t, `^stuck aborted; its producer is fenced error: healthy: there is no transaction to abort: .* missing: TRANSACTIONAL_ID_NOT_FOUND`,
		run("transactions abort stuck healthy missing"))
	require.Error(t, stuck.EndTransaction(t.Context(), kgo.TryCommit))
	require.Equal(t, "0 1 healthy", run("consume orders -p 1 -n 3 --read-committed"))
	require.Equal(t, "healthy", run("consume orders -p 0 -n 1 --read-committed"))

	require.NotContains(t, run("transactions list"), "missing", "abort must not create an ID")
	write(healthy, "again")
	require.NoError(t, healthy.EndTransaction(t.Context(), kgo.TryCommit), "an idle producer is not fenced")
}
