package gatewaytest

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// Transactions replaces the gateway's transaction coordinator with c. With nil, the gateway does
// not support transactions on any backend.
func Transactions(c transaction.Coordinator) fx.Option {
	return fx.Decorate(func() transaction.Coordinator { return c })
}
