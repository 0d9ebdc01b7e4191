package sharefetch

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/groups/share"
)

// Module adds the handler to the gateway. ApiVersions omits the API if share groups are off.
var Module = fx.Provide(func(p params) handler.Out {
	return handler.Out{Handler: newHandler(p.Service, p.Backend, p.Limits)}
})

type params struct {
	fx.In
	Service *share.Service `optional:"true"`
	Backend backend.Backend
	Limits  settings.Fetch
}
