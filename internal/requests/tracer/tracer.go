// Package tracer has the type that package tracing exports as Tracer. Code that only begins spans imports
// it from here, and so does not link the exporter, which depends on gRPC.
package tracer

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

// Tracer begins spans. Its exported methods are part of the released API.
type Tracer struct{ tracer trace.Tracer }

// scope names this program as the source of spans.
const scope = "github.com/iggykafka/gateway"

// New returns a tracer whose spans go to a provider.
func New(p trace.TracerProvider) *Tracer { return &Tracer{p.Tracer(scope)} }

// Start begins a span, below that of ctx if there is one. The caller must end it.
func (t *Tracer) Start(ctx context.Context, name string, kind trace.SpanKind, attrs ...attribute.KeyValue) (context.Context, trace.Span) {
	return t.tracer.Start(ctx, name, trace.WithSpanKind(kind), trace.WithAttributes(attrs...))
}
