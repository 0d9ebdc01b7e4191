package shareacknowledge

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/feature/share"
)

// Module adds the handler to the gateway. It is hidden while share groups are off.
var Module = fx.Module("shareacknowledge", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: newHandler(p.Service, p.Backend)}
}))

type params struct {
	fx.In
	Service *share.Service `optional:"true"`
	Backend backend.Backend
}
