package listgroups

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/plugins/optional"
)

// Module adds the handler to the gateway.
var Module = fx.Provide(func(groups coordinator.Coordinator, shares optional.Dep[coordinator.SharePartitions]) handler.Out {
	return handler.Out{Handler: lister{groups, shares.Value}.handler()}
})
