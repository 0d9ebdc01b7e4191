package deletegroups

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

type params struct {
	fx.In
	Groups       coordinator.Coordinator
	Store        backend.Backend
	Shares       coordinator.SharePartitions `optional:"true"`
	Transactions transaction.Coordinator     `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Module("deletegroups", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: NewHandler(Params{Groups: p.Groups, Offsets: p.Store, Shares: p.Shares, Transactions: p.Transactions})}
}))
