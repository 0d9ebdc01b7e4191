// Package tracing tells an OpenTelemetry collector what requests did, where
// tracing.endpoint names one: a span for each request, and below it one for each
// call to the backend. Where it names none, nothing is done at all.
//
// This package is for programs that list their modules themselves, instead of gateway.Admin().
//
// A collector that cannot be reached costs clients nothing: spans wait in a queue
// of fixed length, what does not fit is dropped, and the log says so once a
// minute.
package tracing

import (
	"go.opentelemetry.io/otel/trace"

	"github.com/iggykafka/gateway/internal/requests/tracer"
)

// Tracer begins spans with its method Start. Where there is no tracing there is a nil *Tracer, which
// must not be asked for any.
type Tracer = tracer.Tracer

// New returns a tracer whose spans go to a provider.
func New(p trace.TracerProvider) *Tracer { return tracer.New(p) }
