package txnoffsetcommit

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
)

type params struct {
	fx.In
	Transactions transaction.Coordinator `optional:"true"`
	Groups       coordinator.Coordinator
	Backend      backend.Backend
	Limits       settings.Offsets
}

// Module adds the handler to the gateway.
var Module = fx.Module("txnoffsetcommit", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: New(p.Transactions, p.Groups, p.Backend, p.Limits)}
}))
