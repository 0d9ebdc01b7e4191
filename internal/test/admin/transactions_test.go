package admin

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func body(t *testing.T, url string) string {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s", text)
	return string(text)
}

func TestOpenTransactionIsShown(t *testing.T) {
	var url string
	addr := gatewaytest.Start(t, gatewaytest.Admin(&url))
	producer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID("<payments>"), kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr())

	metrics, page := body(t, url+"/metrics"), body(t, url+"/console/transactions")
	require.Contains(t, metrics, "\nkafka_gateway_transactions_open 1\n")
	require.Contains(t, metrics, `kafka_gateway_transactional_ids{state="Ongoing"} 1`)
	require.Contains(t, metrics, `kafka_gateway_last_stable_offset_lag{topic="orders"} 2`)
	require.Regexp(t, `\nkafka_gateway_transaction_oldest_age_seconds [0-9.]*[1-9]`, metrics)
	require.Contains(t, page, "1 open transaction, 1 transactional ID")
	require.Contains(t, page, "&lt;payments&gt;</bdi></th><td>Ongoing</td>")
	require.Regexp(t, `orders</bdi></a></th><td class="number">0</td><td class="number lag">2</td><td class="number">0</td><td class="number">2</td></tr>`, page)

	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	metrics, page = body(t, url+"/metrics"), body(t, url+"/console/transactions")
	require.Contains(t, metrics, "\nkafka_gateway_transactions_open 0\n")
	require.Contains(t, metrics, "\nkafka_gateway_transaction_oldest_age_seconds 0\n")
	require.NotContains(t, metrics, "kafka_gateway_last_stable_offset_lag{")
	require.Contains(t, page, "0 open transactions, 1 transactional ID")
	require.Contains(t, page, "No partition has an open transaction.")
}

func TestEarlyExpiryIsCounted(t *testing.T) {
	var url string
	addr := gatewaytest.Start(t, gatewaytest.Admin(&url), gatewaytest.Config(func(c *app.Config) { c.Transactions.MaxIDs = 1 }))
	for _, id := range []string{"a", "b", "c"} {
		producer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID(id))
		require.NoError(t, err)
		_, _, err = producer.ProducerID(t.Context())
		producer.Close()
		require.NoError(t, err)
	}
	require.Contains(t, body(t, url+"/metrics"), "\nkafka_gateway_transactional_ids_expired_early_total 2\n")
}

func TestWithoutTransactions(t *testing.T) {
	var url string
	gatewaytest.Start(t, gatewaytest.Admin(&url), gatewaytest.Transactions(nil))
	require.NotContains(t, body(t, url+"/metrics"), "kafka_gateway_transactions_open")
	require.Contains(t, body(t, url+"/console/transactions"), "does not support transactions")
}
