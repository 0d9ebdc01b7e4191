package consumergroupheartbeat

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/feature"
	"github.com/iggykafka/gateway/core/handler"
)

// Module adds the handler to the gateway, and declares the feature group.version.
var Module = fx.Provide(
	func(c coordinator.Coordinator, store backend.Backend) (handler.Out, feature.Out) {
		var features feature.Out
		groups, ok := coordinator.As[coordinator.ConsumerGroups](c)
		if ok {
			features.Features = []feature.Feature{{Name: "group.version", Max: 1, Level: 1}}
		}
		return handler.Out{Handler: New(groups, store)}, features
	})
