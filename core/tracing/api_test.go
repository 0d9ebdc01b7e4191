package tracing

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/iggykafka/gateway/internal/requests/tracer"
)

// apidiff cannot follow Tracer into another package, so the compiler checks its released API: the
// two names are one type, which is comparable and has this method.
var (
	_ map[Tracer]bool = map[tracer.Tracer]bool{}

	_ func(*Tracer, context.Context, string, trace.SpanKind, ...attribute.KeyValue) (context.Context, trace.Span) = (*Tracer).Start
)
