package offsetsview

import (
	"time"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/plugins/chain"
)

// Module adds the view outside the decorators of the chosen backend, so that they see only stored topics.
var Module = fx.Module("offsetsview", fx.Provide(func(life fx.Lifecycle, logger *zap.Logger) chain.Outermost[backend.Backend] {
	return func(inner backend.Backend) backend.Backend {
		v := New(inner, logger.Named("storage"), time.Now)
		life.Append(fx.StartHook(v.Start))
		return v
	}
}))
