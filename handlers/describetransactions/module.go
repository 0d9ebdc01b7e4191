package describetransactions

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

type params struct {
	fx.In
	Transactions transaction.Coordinator `optional:"true"`
	Backend      backend.Backend         `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Module("describetransactions", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: NewHandler(Params{Transactions: p.Transactions, Topics: p.Backend})}
}))
