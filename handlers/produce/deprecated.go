package produce

import (
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/txnapi"
)

// New returns a handler that finds the transaction coordinator in each request's context. It
// remembers refused batches for a day, whatever the setting for the expiration of producer IDs.
//
// Deprecated: Use [NewHandler].
func New(store Store) handler.Handler { return NewTransactional(store, nil) }

// NewTransactional returns the handler. If txns is nil, it is like [New]. It refuses
// transactions if the store lacks backend.Transactions, and ignores the same setting.
//
// Deprecated: Use [NewHandler].
func NewTransactional(store Store, txns transaction.Coordinator) handler.Handler {
	return newHandler(Params{Store: store, Transactions: txns}, txnapi.From, newRefusals(defaultProducerExpiration))
}
