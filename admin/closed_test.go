package admin

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin/internal/exposure"
	"github.com/iggykafka/gateway/core/server"
)

func TestConsoleNeedsALoginIfKafkaClientsDo(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		ip, protocol, sensitive string
		authorizer              bool
		want                    int
	}{
		{"0.0.0.0", "SASL_SSL", SensitiveAuto, false, http.StatusForbidden},
		{"0.0.0.0", server.Plaintext, SensitiveOff, true, http.StatusForbidden},
		{"0.0.0.0", "SASL_SSL", SensitiveOn, false, http.StatusForbidden},
		{"0.0.0.0", server.Plaintext, SensitiveOn, false, http.StatusOK},
		{"0.0.0.0", server.Plaintext, SensitiveAuto, false, http.StatusOK},
		{"127.0.0.1", "SASL_SSL", SensitiveAuto, true, http.StatusOK},
	} {
		l := New(Config{SensitivePages: c.sensitive}, zap.NewNop())
		l.exposure = exposure.Facts{
			Address:    func() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip)} },
			Authorizer: c.authorizer,
			Listeners:  []server.NamedListener{{ListenerConfig: server.ListenerConfig{Protocol: c.protocol}}},
		}
		page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		require.NoError(t, l.Mount([]Route{
			{Pattern: "GET /console/", Handler: page, Always: true, Audience: Users},
			{Pattern: "GET /metrics", Handler: page, Always: true, Audience: Everyone},
		}))
		for path, want := range map[string]int{"/console/topics": c.want, "/metrics": http.StatusOK} {
			w := httptest.NewRecorder()
			l.mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
			require.Equal(t, want, w.Code, "%s with %+v", path, c)
		}
	}
}
