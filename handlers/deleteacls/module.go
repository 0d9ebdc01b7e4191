package deleteacls

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/plugins/optional"
)

// Module adds the handler to the gateway.
var Module = fx.Provide(func(acls optional.Dep[security.ACLs]) handler.Out {
	return handler.Out{Handler: New(acls.Value)}
})
