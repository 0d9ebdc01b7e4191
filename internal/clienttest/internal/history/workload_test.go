package history

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cutter dials connections and closes them all on request.
type cutter struct {
	mu    sync.Mutex
	conns []net.Conn
}

func (c *cutter) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.conns = append(c.conns, conn)
	}
	return conn, err
}

func (c *cutter) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
	c.conns = nil
}

func TestCutConnectionsCauseNoAnomaly(t *testing.T) {
	t.Parallel()
	var c cutter
	w := Start(t, Config{Brokers: []string{gatewaytest.Start(t)}, Topic: "cut", Options: []kgo.Opt{kgo.Dialer(c.dial)}})
	for range 3 {
		c.cut()
		w.AwaitProgress(t)
	}
	h := w.Stop(t)
	require.Empty(t, h.Check())
	require.NotEmpty(t, h.Log)
	require.NotEmpty(t, h.Runs)
	require.NotEmpty(t, h.OffsetReads)
}

func TestFencedProducerIsReported(t *testing.T) {
	t.Parallel()
	w := Start(t, Config{Brokers: []string{gatewaytest.Start(t)}, Topic: "fenced", Transactions: true})
	rival := w.newClient(kgo.TransactionalID("fenced-1"))
	defer rival.Close()
	_, _, err := rival.ProducerID(t.Context())
	require.NoError(t, err)

	anomalies := w.Stop(t).Check()
	require.NotEmpty(t, anomalies)
	for _, anomaly := range anomalies {
		require.Equal(t, ClientFailed, anomaly.Kind)
		require.Contains(t, anomaly.Detail, "transactional producer 1")
	}
}

func TestDeletedRecordIsReportedAsLost(t *testing.T) {
	t.Parallel()
	w := Start(t, Config{Brokers: []string{gatewaytest.Start(t)}, Topic: "trimmed"})
	client := w.newClient()
	defer client.Close()
	var before kadm.Offsets
	before.Add(kadm.Offset{Topic: "trimmed", Partition: 0, At: 1})
	deleted, err := kadm.NewClient(client).DeleteRecords(t.Context(), before)
	require.NoError(t, err)
	require.NoError(t, deleted.Error())

	anomalies := w.Stop(t).Check()
	require.NotEmpty(t, anomalies)
	for _, anomaly := range anomalies {
		require.Equal(t, Lost, anomaly.Kind)
		require.Contains(t, anomaly.Detail, "at partition 0 offset 0 was")
	}
}

func TestOnlyRetriesAreExcused(t *testing.T) {
	const plain, idempotent = 0, 1
	// check takes the offset at which a record was acknowledged. The log has it at offsets 0 and 1.
	check := func(producer int, acknowledged int64) []Anomaly {
		at := func(offset int64) Record {
			return Record{Value: Value{Producer: producer}, Position: Position{Offset: offset}}
		}
		h := History{Sends: []Send{{Record: at(acknowledged), Acknowledged: true}}, Log: []Record{at(0), at(1)}, Runs: [][]Record{{at(0), at(1)}}}
		return withoutRetries(h, plain).Check()
	}
	require.Empty(t, check(plain, 1))
	require.NotEmpty(t, check(plain, 2), "the acknowledged copy is lost")
	require.NotEmpty(t, check(idempotent, 1))
}
