package gatewaytest

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// Transactions puts c in the place of the gateway's own transaction coordinator. With nil,
// the gateway has no transactions, whatever its backend is.
func Transactions(c transaction.Coordinator) fx.Option {
	return fx.Decorate(func() transaction.Coordinator { return c })
}
