// Package peertest starts peer nodes for tests.
package peertest

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// Secret is the secret of the nodes that Start returns.
const Secret = "the shared secret of all gateways in tests"

// Start returns a node that listens on a free port of 127.0.0.1 until the test ends.
func Start(t testing.TB) *peer.Node {
	t.Helper()
	n, err := peer.New([]byte(Secret), zap.NewNop())
	require.NoError(t, err)
	t.Cleanup(n.Close)
	require.NoError(t, n.Listen("127.0.0.1:0", nil))
	return n
}
