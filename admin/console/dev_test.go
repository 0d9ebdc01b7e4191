package console

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/server"
)

func TestDevWaivesOnlyTheLoopbackAddress(t *testing.T) {
	t.Parallel()
	e := exposure{
		dev: true, actions: true, listeners: server.Config{Listen: ":9092"}.All(),
		address: func() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} },
	}
	require.Empty(t, append(e.reasons(), e.reasonsAgainstActions()...))
	e.authorizer, e.listeners[0].Protocol = true, server.SASLPlaintext
	require.Len(t, e.reasons(), 2)
	require.Len(t, e.reasonsAgainstActions(), 2)
}
