package txnapi

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
)

// Gateway is the transactional part of the gateway that serves a request. Each field may
// be nil.
//
// A program can build a handler with a constructor that takes no coordinator, or on a
// wrapper that hides backend.Transactions. Such a handler falls back on the Gateway in the
// request's context. It would otherwise return aborted records and stale offsets.
type Gateway struct {
	Coordinator transaction.Coordinator
	Groups      coordinator.ConsumerGroups
	Topics      backend.Topics
	Logs        backend.Transactions
}

type gatewayKey struct{}

// Attach returns a context in which [From] finds g.
func (g *Gateway) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, gatewayKey{}, g)
}

// From returns the Gateway of a request, or the zero value.
func From(ctx context.Context) Gateway {
	if g, ok := ctx.Value(gatewayKey{}).(*Gateway); ok {
		return *g
	}
	return Gateway{}
}

// Fallback finds the Gateway that supplies what a handler's constructor was not given.
// Deprecated constructors pass [From], and the others [None] or [Only].
type Fallback func(context.Context) Gateway

// None is the Fallback of a handler that uses only its parameters.
func None(context.Context) Gateway { return Gateway{} }

// Only returns the Fallback of a handler that needs just the coordinator of its parameters.
func Only(c transaction.Coordinator) Fallback {
	return func(context.Context) Gateway { return Gateway{Coordinator: c} }
}

// DropPending is transaction.Coordinator.DropPending, if the gateway has a coordinator.
func (g Gateway) DropPending(ctx context.Context, group string, partitions []transaction.Partition) (dropped bool, code int16) {
	if g.Coordinator == nil {
		return false, 0
	}
	dropped, refusal := g.Coordinator.DropPending(ctx, group, partitions)
	return dropped, int16(refusal)
}

// HasPending reports whether a transaction holds an offset of a group.
func (g Gateway) HasPending(group string) (found bool, code int16) {
	if g.Coordinator == nil {
		return false, 0
	}
	pending, refusal := g.Coordinator.Pending(group)
	return len(pending) > 0, int16(refusal)
}

// StableReader is the part of backend.Transactions that consumers need.
type StableReader interface {
	Stable(ctx context.Context, p backend.Partition) (backend.Stable, error)
}

// StableReader returns the reader for a store that has no backend.Transactions, or nil if
// the gateway has none either.
func (g Gateway) StableReader(store backend.Logs) StableReader {
	if g.Logs == nil {
		return nil
	}
	return wrappedLogs{store, g.Logs}
}

// wrappedLogs is a store that may serve the gateway's partitions, and others of its own.
type wrappedLogs struct {
	store   backend.Logs
	gateway backend.Transactions
}

func (w wrappedLogs) Stable(ctx context.Context, p backend.Partition) (backend.Stable, error) {
	stable, err := w.gateway.Stable(ctx, p)
	if errors.Is(err, backend.ErrUnknownTopic) || errors.Is(err, backend.ErrUnknownPartition) {
		bounds, err := w.store.Bounds(ctx, p)
		return backend.Stable{Bounds: bounds, LastStable: bounds.End}, err
	}
	return stable, err
}
