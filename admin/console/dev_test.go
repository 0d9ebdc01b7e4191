package console

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin/internal/exposure"
	"github.com/iggykafka/gateway/core/server"
)

func TestDevWaivesOnlyTheLoopbackAddress(t *testing.T) {
	t.Parallel()
	e := policy{actions: true, Facts: exposure.Facts{
		Dev: true, Listeners: server.Config{Listen: ":9092"}.All(),
		Address: func() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} },
	}}
	require.Empty(t, append(e.reasons(), e.reasonsAgainstActions()...))
	e.Authorizer, e.Listeners[0].Protocol = true, server.SASLPlaintext
	require.Len(t, e.reasons(), 2)
	require.Len(t, e.reasonsAgainstActions(), 2)
}
