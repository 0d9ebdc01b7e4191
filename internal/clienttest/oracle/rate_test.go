//go:build clients

package oracle

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

// With the default windows, both servers allow a burst of ten seconds of quota, and
// throttle a producer for as long as the quota needs to cover the rest.
func TestProduceRate(t *testing.T) {
	const (
		bytesPerSecond = 64 << 10
		burst, excess  = 10, 5 // seconds of quota
	)
	for name, addr := range map[string]string{"Kafka": kafkaBroker(t).plain, "gateway": gatewayAddr(t)} {
		const topic, clientID = "oracle-rate", "oracle-rate"
		createWithQuota(t, addr, topic, clientID, bytesPerSecond)
		produce := kmsg.NewPtrProduceRequest()
		produce.Version, produce.Acks, produce.TimeoutMillis = 9, 1, int32(patience.Milliseconds())
		produce.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{
			Records: recordtest.Values(string(make([]byte, (burst+excess)*bytesPerSecond))).Bytes(),
		}}}}
		c, err := rawclient.Dial(addr, clientID)
		require.NoError(t, err, name)
		t.Cleanup(func() { c.Close() })
		require.NoError(t, c.SetDeadline(time.Now().Add(wait)))
		var throttle int32
		for throttle == 0 { // Kafka applies a quota some time after it has stored it
			resp, err := c.Call(produce)
			require.NoError(t, err, name)
			throttle = resp.(*kmsg.ProduceResponse).ThrottleMillis
		}
		require.InDelta(t, excess*1000, throttle, 100, name)
	}
}

// createWithQuota creates a topic and sets the produce quota of a client id.
func createWithQuota(t *testing.T, addr, topic, clientID string, bytesPerSecond float64) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer c.Close()
	admin := kadm.NewClient(c)
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, topic)
	require.NoError(t, err)
	altered, err := admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &clientID}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: produceRate, Value: bytesPerSecond}},
	}})
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
}
