package consumergroupdescribe

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
)

// Module adds the handler to the gateway.
var Module = fx.Provide(func(c coordinator.Coordinator) handler.Out {
	groups, _ := coordinator.As[coordinator.ConsumerGroups](c)
	return handler.Out{Handler: New(groups)}
})
