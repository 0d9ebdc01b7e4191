package deletetopics

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
)

// Module serves DeleteTopics.
var Module = fx.Provide(func(b backend.Backend, cfg settings.Topics, shares handler.Optional[coordinator.SharePartitions]) handler.Out {
	return handler.Out{Handler: newHandler(b, cfg, shares.Value)}
})
