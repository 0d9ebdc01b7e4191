// Package tracetest has a fake OpenTelemetry collector.
package tracetest

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// Collector accepts OTLP over HTTP at a path until the test ends.
func Collector(t *testing.T, path string) (url string, spans <-chan *otlp.Span) {
	t.Helper()
	out := make(chan *otlp.Span, 10_000)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path {
			http.NotFound(w, r)
			return
		}
		body := io.Reader(r.Body)
		if r.Header.Get("Content-Encoding") == "gzip" {
			body, _ = gzip.NewReader(body)
		}
		raw, err := io.ReadAll(body)
		if err != nil {
			t.Error(err)
		}
		var got collectortrace.ExportTraceServiceRequest
		if err := proto.Unmarshal(raw, &got); err != nil {
			t.Error(err)
		}
		for _, resource := range got.ResourceSpans {
			for _, scope := range resource.ScopeSpans {
				for _, span := range scope.Spans {
					out <- span
				}
			}
		}
	}))
	t.Cleanup(s.Close)
	return s.URL, out
}
