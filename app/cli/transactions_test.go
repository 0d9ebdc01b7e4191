package cli_test

import (
	"context"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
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

	for _, line := range []string{"transactions list --state ongoing --json", "transactions describe stuck --json"} {
		ids := regexp.MustCompile(`"producer_id": ?(\d+), ?"producer_id_string": ?"(\d+)"`).FindStringSubmatch(run(line))
		require.Len(t, ids, 3, line)
		require.Equal(t, ids[1], ids[2])
	}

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

// The coordinator can ask abort to retry, and the transaction can end in the meantime.
func TestAbortRetriesOnlyForTheSameTransaction(t *testing.T) {
	t.Parallel()
	type response = *kmsg.InitProducerIDResponse
	var meanwhile atomic.Pointer[func() error]
	busyOnce := plugin.Around(func(ctx context.Context, _ handler.Call, req *kmsg.InitProducerIDRequest, next plugin.Next[response]) (response, error) {
		act := meanwhile.Swap(nil)
		if act == nil {
			return next(ctx)
		}
		resp := req.ResponseKind().(response)
		resp.ErrorCode = kerr.ConcurrentTransactions.Code
		return resp, (*act)()
	})
	s := &scenario{addr: gatewaytest.Start(t, plugin.New("busy", busyOnce))}
	mustExecute(t, "topics create orders -b "+s.addr)
	producer := func(id string) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		return client
	}
	write := func(client *kgo.Client) error {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
	}
	commit := func(client *kgo.Client) error { return client.EndTransaction(t.Context(), kgo.TryCommit) }
	abort := func(id string, client *kgo.Client, act func() error) string {
		require.NoError(t, write(client))
		meanwhile.Store(&act)
		return s.run(t, []string{"transactions", "abort", id})
	}

	stuck := producer("stuck")
	require.Contains(t, abort("stuck", stuck, func() error { return nil }), "aborted; its producer is fenced")
	require.Error(t, commit(stuck))

	successor := producer("restarted")
	out := abort("restarted", producer("restarted"), func() error {
		time.Sleep(2 * time.Millisecond) // start times are in milliseconds
		return write(successor)
	})
	require.NoError(t, commit(successor))
	require.Contains(t, out, "the ID is in use again")

	slow := producer("slow")
	require.Contains(t, abort("slow", slow, func() error { return commit(slow) }), "error: slow: the producer committed first")
	require.NoError(t, write(slow))
}
