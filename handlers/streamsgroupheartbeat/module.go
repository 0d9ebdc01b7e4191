package streamsgroupheartbeat

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/feature"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Module adds the handler to the gateway. If the coordinator supports streams groups, it also
// declares the Kafka feature streams.version (KIP-584).
var Module = fx.Provide(
	func(c coordinator.Coordinator, store backend.Backend, configs *topicconfig.Catalog, node *settings.Node, cfg settings.Topics) (handler.Out, feature.Out) {
		var features feature.Out
		groups, ok := coordinator.As[coordinator.StreamsGroups](c)
		if ok {
			features.Features = []feature.Feature{{Name: "streams.version", Max: 1, Level: 1}}
		}
		return handler.Out{Handler: New(groups, store, configs, node, cfg)}, features
	})
