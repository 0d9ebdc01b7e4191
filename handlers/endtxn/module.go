package endtxn

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/feature"
	"github.com/iggykafka/gateway/core/handler"
)

type params struct {
	fx.In
	Transactions transaction.Coordinator `optional:"true"`
}

// Module adds the handler to the gateway, and declares transaction.version.
var Module = fx.Module("endtxn", fx.Provide(features, func(p params) handler.Out {
	return handler.Out{Handler: New(p.Transactions)}
}))

func features(p params) feature.Out {
	if p.Transactions == nil {
		return feature.Out{}
	}
	return feature.Out{Features: []feature.Feature{{Name: "transaction.version", Max: 2, Level: 2}}}
}
