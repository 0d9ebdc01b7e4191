package tracing

import (
	"testing"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/internal/test/tracetest"
)

func TestEnvironmentDescribesTheService(t *testing.T) {
	url, _ := tracetest.Collector(t, "/v1/traces")
	for _, c := range []struct {
		name, attributes string
		want             map[string]string
		warnings         int
	}{
		{"", "", map[string]string{"service.name": "kafka-gateway", "service.version": version()}, 0},
		{"edge", "", map[string]string{"service.name": "edge", "service.version": version()}, 0},
		{"", "service.name=a,service.version=7,zone=b", map[string]string{"service.name": "a", "service.version": "7", "zone": "b"}, 0},
		{"edge", "service.name=a,malformed,service.version=7", map[string]string{"service.name": "edge", "service.version": "7"}, 1},
	} {
		t.Setenv("OTEL_SERVICE_NAME", c.name)
		t.Setenv("OTEL_RESOURCE_ATTRIBUTES", c.attributes)
		core, logged := observer.New(zap.WarnLevel)
		exporter, err := NewExporter(Config{Endpoint: url, SampleRatio: 1}, zap.New(core))
		require.NoError(t, err)
		require.Equal(t, c.warnings, logged.Len())
		_, span := exporter.Tracer().Start(t.Context(), "Produce", trace.SpanKindServer)
		got := map[string]string{}
		for _, a := range span.(sdktrace.ReadOnlySpan).Resource().Attributes() {
			got[string(a.Key)] = a.Value.AsString()
		}
		span.End()
		exporter.Stop(t.Context())
		require.Equal(t, c.want, got)
	}
}
