package metrics_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
)

func scaleOut(t *testing.T, node int32) fx.Option {
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte(peertest.Secret), 0o600))
	return gatewaytest.Config(func(c *app.Config) {
		c.NodeID, c.ScaleOut.Enabled, c.ScaleOut.SecretFile, c.Iggy.LeaseTime, c.Metrics.LagInterval = node, true, secret, time.Minute, time.Millisecond
	})
}

// Summed over two gateways, the metrics count everything once. Each console shows all records.
func TestTwoGateways(t *testing.T) {
	t.Parallel()
	iggy, urls := iggytest.StandIn(t).Address(), make([]string, 2)
	gatewaytest.Start(t, gatewaytest.Iggy(iggy, "orders"), gatewaytest.Admin(&urls[0]), scaleOut(t, 1))
	addr := gatewaytest.Start(t, gatewaytest.Iggy(iggy, "orders"), gatewaytest.Admin(&urls[1]), scaleOut(t, 2))
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(10*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 2, 1, nil, "orders")
	require.NoError(t, err)
	require.NoError(t, client.BeginTransaction())
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Value: []byte("value-0")}, &kgo.Record{Partition: 1, Value: []byte("value-1")}).FirstErr())
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	offsets.AddOffset("orders", 1, 0, -1)

	want := map[string][2]float64{
		"scale_out_controller": {1, 0}, "scale_out_gateways": {2, 0}, "scale_out_led_partitions": {1, 1}, "partitions": {2, 0},
		"consumer_lag_records": {2, 0}, "transactions_open": {1, 0}, "last_stable_offset_lag": {1, 1},
	}
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "billing", offsets))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for i, url := range urls {
			families := scrape(t, url)
			for name, values := range want {
				var sum float64
				for _, m := range families["kafka_gateway_"+name].GetMetric() {
					sum += m.GetGauge().GetValue()
				}
				assert.Equal(c, values[i], sum, "%s of gateway %d", name, i+1)
			}
		}
	}, time.Minute, 50*time.Millisecond)

	for _, url := range urls {
		response, err := http.Get(url + "/console/messages?name=orders")
		require.NoError(t, err)
		page, err := io.ReadAll(response.Body)
		response.Body.Close()
		require.NoError(t, err)
		require.Contains(t, string(page), "value-0")
		require.Contains(t, string(page), "value-1")
	}
}
