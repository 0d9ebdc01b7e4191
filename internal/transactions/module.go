package transactions

import (
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/host"
	"github.com/iggykafka/gateway/core/backend"
)

// Module provides the transaction.Coordinator. It is nil if the backend cannot store
// transactions.
var Module = fx.Module("transactions", fx.Provide(provide))

type params struct {
	fx.In
	Config    transaction.Config `optional:"true"`
	Backend   backend.Backend    `optional:"true"`
	Log       *zap.Logger
	Lifecycle fx.Lifecycle
}

func provide(p params) transaction.Coordinator {
	store, ok := NewStore(p.Backend)
	if !ok {
		return nil
	}
	if p.Config == (transaction.Config{}) {
		p.Config = transaction.DefaultConfig()
	}
	h := host.New(p.Config, store, p.Log.Named("transactions"))
	p.Lifecycle.Append(fx.StartStopHook(h.Start, h.Stop))
	return h
}
