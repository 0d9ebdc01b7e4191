package app

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestReadyAsksTheConfiguredGateway(t *testing.T) {
	addresses, stop := startDev(t)
	defer stop()
	// The gateway could have the missing Iggy credentials as flags.
	environ := []string{"KAFKA_GATEWAY_ADMIN__LISTEN=" + addresses["admin"], "KAFKA_GATEWAY_STORAGE__BACKEND=iggy"}
	require.Equal(t, outcome{exitOK, "ready\n", ""}, executeWith(environ, "ready"))
}

func TestReadyWaits(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	gateway := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.RawQuery == "standby=ok":
			_, _ = io.WriteString(w, "standby\n")
		case asked.Add(1) < 4:
			http.Error(w, "not ready\nstore: recovering", http.StatusServiceUnavailable)
		default:
			_, _ = io.WriteString(w, "ready\n")
		}
	}))
	defer gateway.Close()
	ready := func(args ...string) outcome {
		return execute(append([]string{"ready", "--admin.listen", gateway.URL, "--admin.certificate=admin.pem"}, args...)...)
	}
	require.Equal(t, outcome{exitFailed, "", "kafka-gateway: " + gateway.URL + "/readyz: not ready\nkafka-gateway: store: recovering\n"}, ready())
	require.Equal(t, outcome{exitOK, "standby\n", ""}, ready("--standby"))
	require.Equal(t, outcome{exitOK, "ready\n", ""}, ready("--wait=1h"))
}

func TestReadyFailsWithoutAGateway(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer other.Close()
	for args, want := range map[string]string{
		"--admin.listen=" + other.URL:                       "is not a gateway's state",
		"--wait=10ms --admin.listen=" + porttest.Address(t): "connection refused",
		"--admin.listen=":                                   "has no port to ask",
		"--dev --listen=127.0.0.1:0":                        "has no port to ask",
		"--config=/nonexistent.yaml":                        "configuration file /nonexistent.yaml",
	} {
		got := execute(strings.Fields("ready " + args)...)
		require.Equal(t, exitFailed, got.code, args)
		require.Contains(t, got.err, want)
	}
	address, err := readyURL(admin.Config{Listen: "0.0.0.0:9644"}, false)
	require.NoError(t, err)
	require.Equal(t, "http://127.0.0.1:9644/readyz", address)
}
