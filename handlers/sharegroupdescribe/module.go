package sharegroupdescribe

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/sharegroups"
)

type params struct {
	fx.In
	Groups     coordinator.Coordinator
	Partitions coordinator.SharePartitions `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Module("sharegroupdescribe", fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: New(sharegroups.Of(p.Groups, p.Partitions), p.Partitions)}
}))
