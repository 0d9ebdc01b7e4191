package initproducerid

import (
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/txnapi"
)

// New returns a handler that finds the transaction coordinator in each request's context.
//
// Deprecated: Use [NewHandler].
func New(ids backend.Producers) handler.Handler { return NewTransactional(ids, nil) }

// NewTransactional returns the handler. If txns is nil, it is like [New].
//
// Deprecated: Use [NewHandler].
func NewTransactional(ids backend.Producers, txns transaction.Coordinator) handler.Handler {
	return newHandler(Params{Producers: ids, Transactions: txns}, txnapi.From)
}
