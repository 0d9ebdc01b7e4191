package listtransactions

import (
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/txnapi"
)

// New returns a handler that finds the transaction coordinator in each request's context.
//
// Deprecated: Use [NewHandler].
func New() handler.Handler { return NewTransactional(nil) }

// NewTransactional returns the handler for a coordinator. If txns is nil, it is like [New].
//
// Deprecated: Use [NewHandler].
func NewTransactional(txns transaction.Describer) handler.Handler {
	return newHandler(Params{Transactions: txns}, txnapi.From)
}
