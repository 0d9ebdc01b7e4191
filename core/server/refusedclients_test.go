package server

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/dispatch"
)

func TestEachRefusedClientIsNamed(t *testing.T) {
	t.Parallel()
	clients, now, port := newRefusedClients(), time.Now(), 0
	due := func(host byte, id string) bool {
		port++
		return clients.due(now, &net.TCPAddr{IP: net.IPv4(127, 0, 0, host), Port: port}, &dispatch.Error{ClientID: id})
	}
	for i := range 1000 {
		require.Equal(t, i == 0, due(1, "retries"))
	}
	require.True(t, due(1, "billing"))
	for i := range 5000 {
		require.Equal(t, i < warningsOfHost, due(2, fmt.Sprint("random-", i)))
	}
	require.True(t, due(3, "billing"), "another host")

	now = now.Add(time.Minute)
	require.True(t, due(2, "random-4999"), "a limit has held it back")
	require.False(t, due(1, "retries"))
	now = now.Add(refusalReminder)
	require.True(t, due(1, "retries"))
}
