package findcoordinator

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/common/topology"
)

type params struct {
	fx.In
	Transactions transaction.Coordinator `optional:"true"`
	Backend      backend.Backend         `optional:"true"`
	Node         *settings.Node
}

// Module adds the handler to the gateway.
var Module = fx.Module("findcoordinator", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: NewHandler(Params{Node: p.Node, Transactions: p.Transactions, Gateways: topology.GatewaysOf(p.Backend)})}
}))
