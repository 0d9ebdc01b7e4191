// Package filtermem is what record filters need of the memory budget, beyond handler.Memory.
package filtermem

import (
	"context"
	"errors"
)

// ErrNeverFits marks a refused reservation that would be refused on an idle gateway too.
var ErrNeverFits = errors.New("it can never fit")

// Memory charges the filters' share of the budget to one request.
type Memory interface {
	// Reserve waits for memory, which may grow in any number of steps. Requests that name the same queue, such as
	// their topic, wait behind each other, and leave memory for other queues.
	Reserve(ctx context.Context, queue string, bytes int64) error
	// TryReserve is Reserve, but reports false instead of waiting or exceeding the share.
	TryReserve(queue string, bytes int64) bool
}

// Queued is a Memory that knows who waits for it.
type Queued interface {
	// BlocksQueue reports whether the request holds memory while others wait in the queue that it has last named.
	BlocksQueue() bool
}

// Source is a handler.Memory whose budget has a share for filters.
type Source interface {
	ForFilters() Memory
}
