package tracing

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
)

func TestCredentialsOfTheEndpointAreSent(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "x-tenant=a%20b, authorization=other")
	got := make(chan []string, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		got <- []string{user, password, r.Header.Get("X-Tenant")}
	}))
	defer collector.Close()
	exporter, err := NewExporter(Config{Endpoint: strings.Replace(collector.URL, "//", "//alice:p%40ss@", 1), SampleRatio: 1}, zap.NewNop())
	require.NoError(t, err)
	defer exporter.Stop(t.Context())
	_, span := exporter.Tracer().Start(t.Context(), "Produce", trace.SpanKindServer)
	span.End()
	require.NoError(t, exporter.provider.ForceFlush(t.Context()))
	require.Equal(t, []string{"alice", "p@ss", "a b"}, <-got)
}

func TestQueryOfTheEndpointIsRefused(t *testing.T) {
	err := Config{Endpoint: "https://collector/v1/traces?key=secret"}.Validate()
	require.ErrorContains(t, err, "tracing.endpoint: has a query")
	require.NotContains(t, err.Error(), "secret")
}
