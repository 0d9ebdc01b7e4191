package unregisterbroker

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/plugins/optional"
	"github.com/iggykafka/gateway/internal/scaleout/topology"
)

// Module adds the handler to the gateway.
var Module = fx.Provide(func(node *settings.Node, b optional.Dep[backend.Backend]) handler.Out {
	return handler.Out{Handler: NewHandler(Params{Node: node, Gateways: topology.GatewaysOf(b.Value), Entries: b.Value})}
})
