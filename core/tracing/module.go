package tracing

import (
	"context"

	"go.uber.org/fx"
	"go.uber.org/zap"
)

// Module provides *Tracer, which is nil if tracing.endpoint is not set. It needs a Config and a *zap.Logger. When the
// application stops, it tries to export the queued spans.
var Module = fx.Module("tracing", fx.Provide(provide))

func provide(lc fx.Lifecycle, c Config, log *zap.Logger) (*Tracer, error) {
	if c.Endpoint == "" {
		return nil, nil
	}
	exporter, err := NewExporter(c, log)
	if err != nil {
		return nil, err
	}
	lc.Append(fx.StopHook(func(ctx context.Context) { exporter.Stop(ctx) }))
	return exporter.Tracer(), nil
}
