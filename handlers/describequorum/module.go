package describequorum

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/common/topology"
)

type params struct {
	fx.In
	Node    *settings.Node
	Backend backend.Backend `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Module("describequorum", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: NewHandler(Params{Node: p.Node, Gateways: topology.GatewaysOf(p.Backend)})}
}))
