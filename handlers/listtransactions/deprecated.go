package listtransactions

import (
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/txnapi"
)

// New returns the handler. It uses the transaction coordinator of the gateway that runs it.
//
// Deprecated: Use [NewHandler].
func New() handler.Handler { return NewTransactional(nil) }

// NewTransactional returns the handler for a coordinator. If that is nil, it is like [New].
//
// Deprecated: Use [NewHandler].
func NewTransactional(txns transaction.Describer) handler.Handler {
	return newHandler(Params{Transactions: txns}, txnapi.From)
}
