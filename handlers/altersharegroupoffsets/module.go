package altersharegroupoffsets

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/feature/share"
	"github.com/iggykafka/gateway/internal/feature/share/shareapi"
)

// Module adds the handler to the gateway. It is hidden while share groups are off.
var Module = fx.Module("altersharegroupoffsets", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: newHandler(shareapi.NewOffsets(p.Service, p.Coordinator, p.Backend))}
}))

type params struct {
	fx.In
	Service     *share.Service `optional:"true"`
	Backend     backend.Backend
	Coordinator coordinator.Coordinator
}
