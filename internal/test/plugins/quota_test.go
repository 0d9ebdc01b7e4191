package plugins

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/test/rawclient"
	"github.com/iggykafka/gateway/plugin"
)

// A quota counts the filtered response, so a stored record's size must not keep it from the filter.
func TestFilterShrinksARecordThatExceedsTheQuota(t *testing.T) {
	t.Parallel()
	redact := func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		r.Value = []byte("redacted")
		return nil
	}
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Quotas.ConsumerByteRate = 1000 }),
		plugin.New("redact", plugin.Filter{Topics: []string{"large"}, Fetch: redact}))
	topics := []string{"large", "small"}
	createTopics(t, addr, topics...)
	send(t, addr, topics, batchOf(record.None, strings.Repeat("x", 100_000)), batchOf(record.None, "x"))

	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes = 12, 1<<20
	for _, topic := range topics {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.PartitionMaxBytes = 1 << 20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}})
	}
	conn, err := rawclient.Dial(addr, "test")
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	resp, err := conn.Call(req)
	require.NoError(t, err)
	records := backendtest.Records(t, resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
	require.Len(t, records, 1)
	require.Equal(t, "redacted", string(records[0].Value))
}
