package network_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/util/network"
)

func TestLoopback(t *testing.T) {
	for _, host := range []string{"localhost", "127.0.0.1", "127.8.9.10", "::1", "::ffff:127.0.0.1"} {
		require.True(t, network.Loopback(host), host)
	}
	for _, host := range []string{"", "0.0.0.0", "::", "192.0.2.1", "localhost.example.com", "127.0.0.1:9092"} {
		require.False(t, network.Loopback(host), host)
	}
}

func TestWildcard(t *testing.T) {
	for host, want := range map[string]bool{"": true, "0.0.0.0": true, "::": true, "::ffff:0.0.0.0": true, "127.0.0.1": false, "localhost": false} {
		require.Equal(t, want, network.Wildcard(host), host)
	}
}
