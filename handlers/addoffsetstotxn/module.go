package addoffsetstotxn

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
)

type params struct {
	fx.In
	Transactions transaction.Coordinator `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Module("addoffsetstotxn", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: New(p.Transactions)}
}))
