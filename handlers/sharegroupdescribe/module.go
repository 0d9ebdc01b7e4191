package sharegroupdescribe

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/groupview"
	"github.com/iggykafka/gateway/internal/plugins/optional"
)

// Module adds the handler to the gateway.
var Module = fx.Provide(
	func(groups coordinator.Coordinator, partitions optional.Dep[coordinator.SharePartitions]) handler.Out {
		// groupview.ShareGroupsOf returns nil if share groups are off.
		return handler.Out{Handler: New(groupview.ShareGroupsOf(groups, partitions.Value), partitions.Value)}
	})
