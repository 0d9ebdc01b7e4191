// Package tracing exports traces to the OpenTelemetry collector at tracing.endpoint. A traced request has one span,
// with a child span for each call to the backend. Without an endpoint, tracing does no work.
//
// This package is for programs that list their modules themselves, instead of gateway.Admin(). Only [Module],
// [Config] and the names that the manual shows are promised to stay.
//
// A collector that cannot be reached costs clients nothing: spans wait in a queue of fixed length, and are dropped if
// it is full. Failed exports are logged at most once a minute.
package tracing

import (
	"go.opentelemetry.io/otel/trace"

	"github.com/iggykafka/gateway/internal/requests/tracer"
)

// Tracer starts spans with its method Start. A nil *Tracer means that tracing is disabled, and Start must not be
// called on it.
type Tracer = tracer.Tracer

// New returns a tracer whose spans go to a provider.
func New(p trace.TracerProvider) *Tracer { return tracer.New(p) }
