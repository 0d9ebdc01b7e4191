package admin_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/core/server"
)

func TestProxyHeaderOfAHealthCheck(t *testing.T) {
	const local, named = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00", "PROXY TCP4 192.0.2.7 ::1 4000 9644\r\n"
	for trusted, want := range map[string]int{"127.0.0.1": http.StatusOK, "192.0.2.1": http.StatusBadRequest} {
		var l *admin.Listener
		kafka := server.Config{Listeners: map[string]server.ListenerConfig{"edge": {ProxyProtocol: server.ListenerProxyProtocolConfig{Trusted: []string{trusted}}}}}
		app := fxtest.New(t, admin.Module, fx.Populate(&l), fx.Supply(admin.Config{Listen: "127.0.0.1:0"}, kafka, zap.NewNop()), fx.Provide(func() admin.Out {
			return admin.Out{Route: admin.Route{Pattern: "GET /readyz", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
		})).RequireStart()
		for header, want := range map[string]int{"": http.StatusOK, local: want, named: want} {
			conn, err := net.Dial("tcp", l.Addr().String())
			require.NoError(t, err)
			_, err = io.WriteString(conn, header+"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n")
			require.NoError(t, err)
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			require.NoError(t, err)
			require.Equal(t, want, resp.StatusCode, "%q from %s", header, trusted)
			conn.Close()
		}
		app.RequireStop()
	}
}
