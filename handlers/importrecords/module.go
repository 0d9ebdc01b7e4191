package importrecords

import (
	"time"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/common/mirror"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/roles"
	"github.com/iggykafka/gateway/internal/feature/importguard"
)

type params struct {
	fx.In
	Lifecycle fx.Lifecycle
	Backend   backend.Backend
	Guards    importguard.In
	Groups    coordinator.Coordinator     `optional:"true"`
	Shares    coordinator.SharePartitions `optional:"true"`
	Peers     *peer.Node                  `optional:"true"`
	Audit     security.Audit              `optional:"true"`
}

// Module adds the handler to the gateway. It also provides mirror.Served, which tells the
// ApiVersions handler whether the backend supports imports.
var Module = fx.Module("importrecords", fx.Provide(provide, func(b backend.Backend) mirror.Served {
	_, ok := backend.As[backend.Mirrors](b)
	return mirror.Served(ok)
}))

func provide(p params) handler.Out {
	im := importer{
		topics:  p.Backend,
		readers: &readers{store: p.Backend, groups: p.Groups, shares: p.Shares},
		guards:  importguard.Find(p.Guards),
	}
	im.mirrors, _ = backend.As[backend.Mirrors](p.Backend)
	im.audit, _ = p.Audit.(audit)
	if gateways := roles.Of(p.Backend); gateways != nil {
		im.readers.serve(gateways, p.Peers)
	} else {
		p.Lifecycle.Append(fx.StartHook(func() { im.readers.started = time.Now() }))
	}
	return handler.Out{Handler: im.handler()}
}
