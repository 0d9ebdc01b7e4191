package sharegroupdescribe

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/sharegroups"
	"github.com/iggykafka/gateway/internal/util/optional"
)

// Module adds the handler to the gateway.
var Module = fx.Module("sharegroupdescribe", fx.Provide(
	func(groups coordinator.Coordinator, partitions optional.Dep[coordinator.SharePartitions]) handler.Out {
		// sharegroups.Of returns nil if share groups are off.
		return handler.Out{Handler: New(sharegroups.Of(groups, partitions.Value), partitions.Value)}
	}))
