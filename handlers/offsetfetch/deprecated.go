package offsetfetch

import (
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/txnapi"
)

// Coordinators are the coordinators that the handler consults before it reads offsets. If one is
// nil, the handler looks for it in each request's context.
//
// Deprecated: Use [Params].
type Coordinators struct {
	// Groups checks the epochs of members of consumer groups.
	Groups coordinator.ConsumerGroups
	// Transactions knows the offsets that require_stable must wait for.
	Transactions transaction.PendingOffsets
}

// New is NewCoordinated with the zero Coordinators. It finds them in each request's context.
//
// Deprecated: Use [NewHandler].
func New(store Store) handler.Handler { return NewCoordinated(store, Coordinators{}) }

// NewCoordinated returns the handler for the given store.
//
// Deprecated: Use [NewHandler].
func NewCoordinated(store Store, c Coordinators) handler.Handler {
	return newHandler(Params{Store: store, Groups: c.Groups, Transactions: c.Transactions}, txnapi.From)
}
