package lease

import (
	"context"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/iggykafka/gateway/core/backend"
)

// Connected is a lease that has to be proved after each new connection to Iggy. A server that has
// restarted may have lost the end of the journal, and then another gateway can take over at once.
type Connected struct {
	// Held checks the lease otherwise.
	Held  func(context.Context) error
	Prove func(context.Context) error
	// Generation is driver.Driver.Generation.
	Generation func() uint64

	proved  atomic.Uint64      // the generation before the last proof
	proving singleflight.Group // by generation
}

// Current implements fence.Lease. One proof serves all callers that have seen a generation.
func (l *Connected) Current(ctx context.Context) error {
	generation := l.Generation()
	if generation <= l.proved.Load() {
		return l.Held(ctx)
	}
	done := l.proving.DoChan(strconv.FormatUint(generation, 10), func() (any, error) {
		err := l.Prove(context.WithoutCancel(ctx))
		if err == nil {
			l.proved.Store(generation)
		}
		return nil, err
	})
	backend.Waiting(ctx)
	select {
	case result := <-done:
		if result.Err != nil {
			return result.Err
		}
		return l.Held(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}
