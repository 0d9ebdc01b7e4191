package coordinatortest

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
)

// Module provides c as the coordinator of a gateway whose parts a test lists itself. It takes the
// place of gateway.Coordinator(), because exactly one coordinator may be provided:
//
//	fx.New(app.Options(config, log), gateway.Core(), gateway.Handlers(), coordinatortest.Module(c), gateway.Backend())
//
// With gatewaytest.Start, use gatewaytest.Coordinator(c) instead, because that gateway already has a coordinator.
func Module(c coordinator.Coordinator) fx.Option {
	return fx.Module("coordinatortest", fx.Provide(func() coordinator.Coordinator { return c }))
}
