package tracing

import (
	"context"
	"errors"
	"net/url"
	"runtime/debug"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"
)

const (
	// queueLength is the maximum number of spans that wait to be exported.
	queueLength = 4096
	// exportTimeout bounds one delivery; what is not delivered is dropped.
	exportTimeout = 5 * time.Second
	// stopTimeout bounds the last delivery, when the gateway stops.
	stopTimeout = 2 * time.Second
	// quiet is the minimum time between two warnings about failed exports.
	quiet = time.Minute
)

// Exporter delivers spans to a collector.
type Exporter struct {
	provider *sdktrace.TracerProvider
}

// NewExporter returns an exporter, and makes no connection yet. The configuration
// must be valid and have an endpoint.
func NewExporter(c Config, log *zap.Logger) (*Exporter, error) {
	opts := []otlptracehttp.Option{
		otlptracehttp.WithEndpointURL(withPath(c.Endpoint)),
		otlptracehttp.WithTimeout(exportTimeout),
		// Do not retry. The queue would fill up meanwhile, and a lost span does little harm.
		otlptracehttp.WithRetry(otlptracehttp.RetryConfig{Enabled: false}),
	}
	endpoint, err := url.Parse(c.Endpoint)
	if err != nil {
		return nil, errors.New("tracing.endpoint: is not a URL") // err may quote a password
	}
	if endpoint.User != nil {
		opts = append(opts, otlptracehttp.WithHeaders(headersWith(endpoint.User)))
	}
	client, err := otlptracehttp.New(context.Background(), opts...)
	if err != nil {
		return nil, err
	}
	log = log.Named("tracing")
	return &Exporter{sdktrace.NewTracerProvider(
		sdktrace.WithSampler(sdktrace.TraceIDRatioBased(c.SampleRatio)),
		sdktrace.WithResource(service(log)),
		sdktrace.WithBatcher(&quietly{SpanExporter: client, log: log},
			sdktrace.WithMaxQueueSize(queueLength), sdktrace.WithExportTimeout(exportTimeout)),
	)}, nil
}

// service describes this process to the collector. OTEL_SERVICE_NAME and
// OTEL_RESOURCE_ATTRIBUTES override the defaults.
func service(log *zap.Logger) *resource.Resource {
	r, err := resource.New(context.Background(),
		resource.WithAttributes(attribute.String("service.name", "kafka-gateway"), attribute.String("service.version", version())),
		resource.WithFromEnv(),
	)
	if err != nil { // r still holds the valid attributes
		log.Warn("ignoring malformed entries of OTEL_RESOURCE_ATTRIBUTES; write key=value,key=value", zap.Error(err))
	}
	return r
}

// withPath adds OTLP's default path to a URL that has no path.
func withPath(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil && (u.Path == "" || u.Path == "/") {
		u.Path = "/v1/traces"
		return u.String()
	}
	return endpoint
}

func version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info.Main.Version
	}
	return "unknown"
}

// Tracer returns the tracer whose spans are delivered.
func (e *Exporter) Tracer() *Tracer { return New(e.provider) }

// Stop exports the queued spans, for at most two seconds, and shuts the exporter down. It ignores errors, because an
// unreachable collector must not fail the gateway's shutdown.
func (e *Exporter) Stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	_ = e.provider.Shutdown(ctx)
}

// quietly wraps an exporter, and logs its failures at most once a minute. It hides them from the SDK, which would
// write each one to the standard log.
type quietly struct {
	sdktrace.SpanExporter
	log *zap.Logger

	mu     sync.Mutex
	lost   int       // spans dropped since the last warning
	silent time.Time // no warning is logged before this time
}

func (q *quietly) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	if err := q.SpanExporter.ExportSpans(ctx, spans); err != nil {
		q.note(len(spans), err)
	}
	return nil
}

func (q *quietly) note(lost int, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lost += lost
	if now := time.Now(); now.After(q.silent) {
		q.log.Warn("cannot export spans to the collector at tracing.endpoint; dropping them", zap.Int("spans", q.lost), zap.Error(err))
		q.lost, q.silent = 0, now.Add(quiet)
	}
}
