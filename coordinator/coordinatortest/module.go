package coordinatortest

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
)

// Module provides c as the gateway's coordinator. Use it in the gateway's fx options instead
// of a built-in coordinator's module, because exactly one coordinator may be provided.
func Module(c coordinator.Coordinator) fx.Option {
	return fx.Module("coordinatortest", fx.Provide(func() coordinator.Coordinator { return c }))
}
