package findcoordinator

import (
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/txnapi"
)

// New returns the handler for a cluster that consists of a single gateway. It looks for a
// transaction coordinator in each request's context, and refuses transactional IDs if there is none.
//
// Deprecated: Use [NewHandler].
func New(node *settings.Node) handler.Handler { return NewTransactional(node, nil) }

// NewTransactional returns the handler for a cluster that consists of a single gateway. If txns is
// nil, it is like [New].
//
// Deprecated: Use [NewHandler].
func NewTransactional(node *settings.Node, txns transaction.Coordinator) handler.Handler {
	return newHandler(Params{Node: node, Transactions: txns}, txnapi.From)
}
