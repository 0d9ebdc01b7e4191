package main

import (
	"testing"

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

func TestMeterCountsOnlyNewTraffic(t *testing.T) {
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
	counted, err := on.dial(t.Context())
	require.NoError(t, err)
	defer counted.Close()
	exchange(counted)

	m := on.startMeter()
	require.Equal(t, exchange(counted), m.read().wire)
}
