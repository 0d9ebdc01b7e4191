package lease

import (
	"context"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Connected adds a check to a lease: after each new connection to Iggy, the holder must prove that it still has the
// lease. The server may have restarted and lost the end of the journal. Another gateway can then take over at once,
// without waiting for the grace.
type Connected struct {
	// Held is the usual check of the lease, by time.
	Held func(context.Context) error
	// Prove returns nil if the gateway still has the lease according to the server as it is now. It usually writes.
	Prove func(context.Context) error
	// LastConnection is driver.Driver.LastConnection, which rises when the driver reconnects.
	LastConnection func() uint64

	proved  atomic.Uint64      // LastConnection when the last successful proof began
	proving singleflight.Group // the proofs in flight, by LastConnection
}

// UnlessSameRun returns a function for Connected.Prove that skips prove if the server's process is known to be the same
// as at the last proof. A server that has not restarted has lost nothing, and reading its run ID needs no write.
func UnlessSameRun(server driver.Driver, prove func(context.Context) error) func(context.Context) error {
	var proved atomic.Pointer[string]
	return func(ctx context.Context) error {
		run, err := driver.RunID(ctx, server)
		if err != nil {
			return err
		}
		if last := proved.Load(); run != "" && last != nil && *last == run {
			return nil
		}
		if err := prove(ctx); err != nil {
			return err
		}
		proved.Store(&run)
		return nil
	}
}

// Current implements fence.Lease. Concurrent callers that see the same LastConnection share one proof.
func (l *Connected) Current(ctx context.Context) error {
	lastConnection := l.LastConnection()
	if lastConnection <= l.proved.Load() {
		return l.Held(ctx)
	}
	done := l.proving.DoChan(strconv.FormatUint(lastConnection, 10), func() (any, error) {
		err := l.Prove(context.WithoutCancel(ctx))
		if err == nil {
			l.proved.Store(lastConnection)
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
