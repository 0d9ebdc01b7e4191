package cli_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/plugin"
)

// requireHealth runs cluster health. It must fail exactly if it prints FAIL or UNKNOWN.
func requireHealth(t *testing.T, flags, want string) {
	t.Helper()
	out, err := execute(t, strings.Fields("cluster health --timeout 4m "+flags)...)
	require.Contains(t, strings.Join(strings.Fields(out), " "), want)
	unhealthy := strings.Contains(want, "FAIL") || strings.Contains(want, "UNKNOWN")
	require.Equal(t, unhealthy, err != nil, "%v: %s", err, out)
	require.NotErrorAs(t, err, new(cli.UsageError))
}

const allHealthy = "OK gateways 1 gateway is up OK partitions 2 partitions are served OK transactions none is hanging OK replica no gateway has replica.source"

// openTransaction creates the topic orders, and leaves a transaction open in its second partition.
func openTransaction(t *testing.T, addr string) *kgo.Client {
	_, err := execute(t, "topics", "create", "orders", "-p", "2", "--if-not-exists", "-b", addr)
	require.NoError(t, err)
	producer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID("billing"), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	t.Cleanup(producer.Close)
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())
	return producer
}

func TestHealth(t *testing.T) {
	t.Parallel()
	var alter atomic.Pointer[func(kmsg.Response)]
	addr := gatewaytest.Start(t, plugin.New("faults", plugin.AroundAll(
		func(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
			resp, err := next(ctx)
			if change := alter.Load(); change != nil {
				(*change)(resp)
			}
			return resp, err
		})))
	with := func(change func(kmsg.Response), want string) {
		t.Helper()
		alter.Store(&change)
		defer alter.Store(nil)
		requireHealth(t, "-b "+addr, want)
	}
	producer := openTransaction(t, addr)
	requireHealth(t, "-b "+addr, allHealthy)

	const hanging = "transactions orders/1: the transaction of producer "
	type txn = kmsg.DescribeTransactionsResponseTransactionState
	described := func(change func(*txn)) func(kmsg.Response) {
		return on(func(r *kmsg.DescribeTransactionsResponse) { change(&r.TransactionStates[0]) })
	}
	with(described(func(s *txn) { s.State, s.Topics = "CompleteCommit", nil }), "FAIL "+hanging)
	with(described(func(s *txn) { s.StartTimestamp -= time.Hour.Milliseconds() }), "FAIL "+hanging)
	with(described(func(s *txn) { s.State, s.Topics = "PrepareCommit", nil }), allHealthy)
	with(described(func(s *txn) { s.ErrorCode = kerr.UnknownServerError.Code }), "UNKNOWN transactions some are open")
	with(on(func(r *kmsg.ListTransactionsResponse) { r.TransactionStates = nil }), "UNKNOWN "+hanging)

	offsets := func(change func(*kmsg.ListOffsetsResponseTopic)) func(kmsg.Response) {
		return on(func(r *kmsg.ListOffsetsResponse) { change(&r.Topics[0]) })
	}
	with(offsets(func(t *kmsg.ListOffsetsResponseTopic) { t.Partitions[0].ErrorCode = kerr.KafkaStorageError.Code }),
		"FAIL partitions orders/0: is not served: KAFKA_STORAGE_ERROR")
	with(offsets(func(t *kmsg.ListOffsetsResponseTopic) { t.Partitions = t.Partitions[1:] }), "UNKNOWN partitions orders/0: ")
	var moved atomic.Bool
	with(offsets(func(t *kmsg.ListOffsetsResponseTopic) {
		if !moved.Swap(true) {
			t.Partitions[0].ErrorCode = kerr.NotLeaderForPartition.Code
		}
	}), allHealthy)
	with(on(func(r *kmsg.MetadataResponse) {
		for i := range r.Topics {
			r.Topics[i].Partitions = []kmsg.MetadataResponseTopicPartition{{Leader: -1}, {Partition: 1, Leader: -1}}
		}
	}), "FAIL partitions orders/0, orders/1: is not served: LEADER_NOT_AVAILABLE UNKNOWN transactions")
	with(on(func(r *kmsg.MetadataResponse) { r.ControllerID = -1 }), "FAIL gateways there is no controller")

	// A transaction that ends during the check is not hanging.
	with(on(func(r *kmsg.ListTransactionsResponse) {
		r.TransactionStates = nil
		for assert.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit)); !t.Failed(); time.Sleep(10 * time.Millisecond) {
			if out, _ := execute(t, "transactions", "describe", "billing", "-b", addr); strings.Contains(out, "CompleteCommit") {
				return
			}
		}
	}), allHealthy)
}

// on returns a function that changes the responses of one API.
func on[R kmsg.Response](change func(R)) func(kmsg.Response) {
	return func(resp kmsg.Response) {
		if r, ok := resp.(R); ok {
			change(r)
		}
	}
}

func TestHealthIsUnknownWithoutPermissions(t *testing.T) {
	t.Parallel()
	var sasl string
	open := gatewaytest.Start(t, gatewaytest.ACLs(), gatewaytest.Listener("sasl", server.ListenerConfig{Protocol: "SASL_PLAINTEXT"}, &sasl))
	_, err := executeWithInput(t, "secret\n", "users", "create", "carol", "-b", open)
	require.NoError(t, err)
	openTransaction(t, open)
	carol := "-b " + sasl + " --user carol --password-file " + guarded{folder: t.TempDir()}.write(t, "password", "secret")
	for _, step := range [][2]string{
		{"UNKNOWN partitions topics may be hidden from this user", "describe --cluster"},
		{"UNKNOWN partitions this user lacks DESCRIBE on 1 topic", "describe --topic *"},
		{"UNKNOWN transactions one is open in orders, and cannot be checked without READ", "read --topic *"},
		{"UNKNOWN transactions orders/1: the transaction of producer", "describe --transactional-id *"},
	} {
		requireHealth(t, carol, step[0])
		_, err := execute(t, strings.Fields("acls create --allow-principal carol -b "+open+" --operation "+step[1])...)
		require.NoError(t, err)
	}
	requireHealth(t, carol, allHealthy)
}

func TestHealthOfUnreachableCluster(t *testing.T) {
	t.Parallel()
	address := porttest.Address(t)
	out, err := execute(t, "cluster", "health", "--json", "-b", address)
	require.Error(t, err)
	var report struct {
		Healthy  *bool
		Findings []struct{ Check, Status, Message string }
	}
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	require.False(t, *report.Healthy)
	require.Len(t, report.Findings, 4)
	require.Contains(t, report.Findings[0].Message, address)
	require.Equal(t, []string{"fail", "unknown"}, []string{report.Findings[0].Status, report.Findings[3].Status})

	for _, flags := range []string{"--interval 0s", "--user alice", "-b ,"} {
		_, err := execute(t, strings.Fields("cluster health "+flags)...)
		require.ErrorAs(t, err, new(cli.UsageError), flags)
	}
}

func TestHealthOfMirrorsThatACommandCopies(t *testing.T) {
	t.Parallel()
	source, target := gatewaytest.Start(t), gatewaytest.Start(t)
	a := newAccount(t)
	a.run("topics create orders -b " + source)
	a.run("migrate run --offsets same --skip-acls --skip-quotas --from " + source + " --to " + target)
	requireHealth(t, "-b "+target, "UNKNOWN replica orders: is a mirror")
	a.run("migrate promote --to " + target)
	requireHealth(t, "-b "+target, "OK replica")
}
