// Package filtermem is what record filters need of the memory budget, beyond handler.Memory.
package filtermem

import (
	"context"
	"errors"
)

// ErrNeverFits marks a refused reservation that would be refused on an idle gateway too.
var ErrNeverFits = errors.New("it can never fit")

// Memory charges the filters' share of the budget. guard.Lease documents the methods.
type Memory interface {
	ReserveForFilter(ctx context.Context, queue string, bytes int64) error
	TryReserveForFilter(queue string, bytes int64) bool
}
