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

// provide builds the handler, which imports records copied from another cluster into mirror topics.
func provide(p params) handler.Out {
	// readers finds the records that this cluster's active groups have yet to process. guards lists
	// the plugins that check or change produced records. An import would bypass those plugins, so
	// it is refused for the topics that they cover.
	im := importer{
		topics:  p.Backend,
		readers: &readers{store: p.Backend, groups: p.Groups, shares: p.Shares},
		guards:  importguard.Find(p.Guards),
	}
	// Both capabilities are optional. Each field stays nil if the backend or the audit log lacks
	// it.
	im.mirrors, _ = backend.As[backend.Mirrors](p.Backend)
	im.audit, _ = p.Audit.(audit)
	// With several active gateways, the controller hosts all groups, so serve routes the queries of
	// readers to it. In both cases, readers.started records when groups could first join, because
	// for a while after that their members may not have rejoined yet.
	if gateways := roles.Of(p.Backend); gateways != nil {
		im.readers.serve(gateways, p.Peers)
	} else {
		p.Lifecycle.Append(fx.StartHook(func() { im.readers.started = time.Now() }))
	}
	return handler.Out{Handler: im.handler()}
}
