package offsetsview

import (
	"time"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
)

// Wrap adds the view to a backend whose lifecycle hooks have been appended.
type Wrap func(backend.Backend) backend.Backend

// Module provides Wrap, which the module that chooses the backend applies.
var Module = fx.Module("offsetsview", fx.Provide(func(life fx.Lifecycle, logger *zap.Logger) Wrap {
	return func(inner backend.Backend) backend.Backend {
		v := New(inner, logger.Named("storage"), time.Now)
		life.Append(fx.StartHook(v.Start))
		return v
	}
}))
