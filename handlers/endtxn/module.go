package endtxn

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/feature"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/plugins/optional"
)

// Module adds the handler to the gateway, and declares Kafka's feature transaction.version if
// there is a transaction coordinator.
var Module = fx.Provide(features, func(txns optional.Dep[transaction.Coordinator]) handler.Out {
	return handler.Out{Handler: New(txns.Value)}
})

func features(txns optional.Dep[transaction.Coordinator]) feature.Out {
	if txns.Value == nil {
		return feature.Out{}
	}
	return feature.Out{Features: []feature.Feature{{Name: "transaction.version", Max: 2, Level: 2}}}
}
