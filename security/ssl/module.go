package ssl

import (
	"maps"
	"slices"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/plugins/choice"
)

// Module adds SSL and SASL_SSL to the protocols that listeners can use. It
// requires a Config, a *zap.Logger and a prometheus.Registerer.
var Module = fx.Module("ssl", fx.Provide(
	New,
	func(p *Protocols) server.ProtocolOut { return server.ProtocolOut{Protocol: p.SSL()} },
	func(p *Protocols) server.ProtocolOut { return server.ProtocolOut{Protocol: p.SASLSSL()} },
	// choice.Tell lists the values that client_auth accepts, for validating the configuration.
	func() choice.Out {
		return choice.Tell(slices.Collect(maps.Keys(clientAuths)), "listeners.NAME.client_auth")
	},
))
