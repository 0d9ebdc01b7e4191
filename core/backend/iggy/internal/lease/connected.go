package lease

import (
	"context"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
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

// UnlessSameRun returns a Connected.Prove that calls prove only if the server's process may be another
// than at the last proof. The same process has lost nothing, and asking for it needs no write.
func UnlessSameRun(server driver.Driver, prove func(context.Context) error) func(context.Context) error {
	var proved atomic.Pointer[string]
	return func(ctx context.Context) error {
		run, err := driver.RunID(ctx, server)
		if last := proved.Load(); err != nil || run != "" && last != nil && *last == run {
			return err
		}
		if err := prove(ctx); err != nil {
			return err
		}
		proved.Store(&run)
		return nil
	}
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
