package listgroups

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
)

type params struct {
	fx.In
	Groups coordinator.Coordinator
	Shares coordinator.SharePartitions `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Module("listgroups", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: lister{p.Groups, p.Shares}.handler()}
}))
