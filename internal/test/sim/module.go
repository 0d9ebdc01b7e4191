package sim

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Module is a plugin, or any other option of fx.
type Module = fx.Option

// modules are those of the program, on the process's network and disk. The hook starts last and stops first.
func (p *process) modules(extra []Module) fx.Option {
	return fx.Options(
		gateway.Plugins(),
		fx.Options(extra...),
		fx.Provide(func() network.Network { return p }),
		fx.Decorate(p.gateway.disk.mount(p)),
		fx.Invoke(func(life fx.Lifecycle, b backend.Backend) {
			life.Append(fx.StartStopHook(func() { p.serving.Store(&b) }, func() { p.serving.Store(nil) }))
		}),
	)
}
