package offsetfetch

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

type params struct {
	fx.In
	Store        backend.Backend
	Groups       coordinator.Coordinator `optional:"true"`
	Transactions transaction.Coordinator `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Module("offsetfetch", fx.Provide(func(p params) handler.Out {
	groups, _ := coordinator.As[coordinator.ConsumerGroups](p.Groups)
	return handler.Out{Handler: NewHandler(Params{Store: p.Store, Groups: groups, Transactions: p.Transactions})}
}))
