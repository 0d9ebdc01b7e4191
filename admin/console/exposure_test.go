package console

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/admin/internal/exposure"
	"github.com/iggykafka/gateway/core/server"
)

const notLoopback = "The admin listener is not bound to a loopback address."

func TestExposureByAddress(t *testing.T) {
	t.Parallel()
	for ip, want := range map[string][]string{"127.0.0.1": nil, "::1": nil, "0.0.0.0": {notLoopback}, "::": {notLoopback}, "10.0.0.7": {notLoopback}} {
		e := policy{Facts: exposure.Facts{Address: func() net.Addr { return &net.TCPAddr{IP: net.ParseIP(ip)} }, Listeners: server.Config{Listen: ":9092"}.All()}}
		require.Equal(t, want, e.reasons(), ip)
		e.setting = admin.SensitiveOn
		require.Empty(t, e.reasons(), ip)
	}
}

func TestUnknownExposureTurnsPagesOff(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{notLoopback, "The configuration of the Kafka listeners is unknown."}, policy{}.reasons())
	pluginSSL := policy{Facts: exposure.Facts{Listeners: server.Config{Listen: ":9092", Protocol: "SSL"}.All()}}
	require.Contains(t, pluginSSL.reasons(), "Listener default can authenticate clients (SSL).")
}

func TestActionsNeedALoginOffLoopback(t *testing.T) {
	t.Parallel()
	e := policy{actions: true, setting: admin.SensitiveOn, Facts: exposure.Facts{
		Listeners: server.Config{Listen: ":9092"}.All(),
		Address:   func() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} },
	}}
	require.Equal(t, []string{notLoopback}, e.reasonsAgainstActions())
	e.BasicAuth = true
	require.Empty(t, e.reasonsAgainstActions())
}
