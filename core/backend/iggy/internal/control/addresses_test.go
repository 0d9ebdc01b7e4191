package control_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
)

func TestAddressOfARunningGatewayIsRefused(t *testing.T) {
	c, a := newCluster(t)
	b := c.create(1, long)
	require.NoError(t, b.Join(t.Context()))
	err := b.Announce(t.Context(), []backend.Endpoint{{Listener: "default", Host: "own", Port: 1}, {Listener: "other", Host: "LocalHost.", Port: 9000}})
	require.EqualError(t, err, "advertise: gateway 0 already advertises localhost:9000; give each active gateway its own address")
	c.sync(a)
	require.Len(t, a.View().Membership().Gateways, 1)
}

// The other gateway may have died, until it renews its lease.
func TestAddressOfASilentGatewayIsAwaited(t *testing.T) {
	c, _ := newCluster(t)
	earlier, later := c.add(1), c.create(2, long)
	require.NoError(t, later.Join(t.Context()))
	endpoints, attempt := []backend.Endpoint{{Listener: "default", Host: "localhost", Port: 9001}}, delay(c.link, protocol.Announce)
	announced := make(chan error, 1)
	go func() { announced <- later.Announce(t.Context(), endpoints) }()
	require.ErrorIs(t, (<-attempt)(t.Context()), backend.ErrUnavailable)
	require.Empty(t, announced)
	earlier.Close(t.Context())
	require.NoError(t, <-announced)
}
