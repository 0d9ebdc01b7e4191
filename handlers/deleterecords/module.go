package deleterecords

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
)

// Module adds the handler to the gateway.
var Module = fx.Provide(func(b backend.Backend, shares handler.Optional[coordinator.SharePartitions]) handler.Out {
	return handler.Out{Handler: newHandler(b, shares.Value)}
})
