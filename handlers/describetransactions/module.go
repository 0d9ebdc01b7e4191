package describetransactions

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/plugins/optional"
)

// Module adds the handler to the gateway.
var Module = fx.Provide(
	func(txns optional.Dep[transaction.Coordinator], b optional.Dep[backend.Backend]) handler.Out {
		return handler.Out{Handler: NewHandler(Params{Transactions: txns.Value, Topics: b.Value})}
	})
