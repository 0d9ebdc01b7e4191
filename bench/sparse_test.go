package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

// skipWithoutTraffic skips a test on a system that does not count the bytes of its connections.
func skipWithoutTraffic(t *testing.T, on *target) {
	c, err := on.dial(t.Context())
	require.NoError(t, err)
	defer c.Close()
	if len(trafficTo(on.port())) == 0 {
		t.Skip("this system has no sock_diag")
	}
}

func TestSparse(t *testing.T) {
	on := &target{name: "A", addr: gatewaytest.Start(t)}
	skipWithoutTraffic(t, on)
	on.find()
	got := figures(t, sparse, on, options{partition: 50, active: 3, rate: 200, duration: 100 * time.Millisecond})
	require.Greater(t, got["50 partitions at 200/s consumer traffic"], 20*float64(len(sparseValue))/1e6)
	require.Positive(t, got["50 partitions at 200/s server CPU"])
	require.Contains(t, got, "50 partitions without load server CPU")
	require.NotContains(t, got, "50 partitions at 200/s Iggy CPU")
}

func TestConsumerCommand(t *testing.T) {
	script := filepath.Join(t.TempDir(), "consumer.sh")
	require.NoError(t, os.WriteFile(script, []byte(`[ "$1 $2" = "host:1 orders" ] || exit 3
echo a log line; echo `+sparseValue+`; echo `+sparseValue+`; sleep 3600`), 0o600))
	on := &target{addr: "host:1"}

	consumer := startSparseConsumer(t.Context(), on, "orders", "sh "+script+" {address} {topic}")
	require.NoError(t, consumer.await(2))
	consumer.stop()
	require.EqualValues(t, 2, consumer.received.Load())

	consumer = startSparseConsumer(t.Context(), on, "other", "sh "+script+" {address} {topic}")
	defer consumer.stop()
	require.EqualError(t, consumer.await(1), "consumed 0 of 1 records: -consumer: exit status 3")
}

func TestMeterCountsOnlyNewTrafficOfOtherConnections(t *testing.T) {
	on := &target{name: "A", addr: gatewaytest.Start(t)}
	skipWithoutTraffic(t, on)
	// exchange returns the size of a request and its response.
	exchange := func(c *conn) int64 {
		request := []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0} // ApiVersions v0
		_, err := c.Write(request)
		require.NoError(t, err)
		response, err := c.ReadFrame()
		require.NoError(t, err)
		return int64(len(request) + 4 + len(response))
	}
	ignored, err := on.dial(t.Context())
	require.NoError(t, err)
	defer ignored.Close()
	ignore := trafficTo(on.port())
	counted, err := on.dial(t.Context())
	require.NoError(t, err)
	defer counted.Close()
	exchange(counted)

	m := on.startMeter(ignore)
	exchange(ignored)
	require.Equal(t, exchange(counted), m.read().wire)
}
