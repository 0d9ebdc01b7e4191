package entrysync

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// MaxStale is how long requests wait for a change to be loaded. Clients take a denial as final, so
// a reload that fails for a moment should only delay them.
const MaxStale = 10 * time.Second

// ErrStale means that entries have changed, but cannot be reloaded.
var ErrStale = fmt.Errorf("%w: changed entries have not been reloaded", backend.ErrUnavailable)

// freshness tracks whether a copy has all the changes that were reported.
type freshness struct {
	// reported counts the changes, and loaded those that the copy has. mu orders their writes.
	reported, loaded atomic.Uint64

	mu       sync.Mutex
	since    time.Time     // the earliest time at which the copy can have become stale
	progress chan struct{} // closed and replaced by each load
}

func newFreshness() *freshness { return &freshness{progress: make(chan struct{})} }

func (f *freshness) stale() bool { return f.loaded.Load() < f.reported.Load() }

func (f *freshness) invalidate() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.stale() {
		f.since = time.Now()
	}
	f.reported.Add(1)
}

// refresh runs load. If that succeeds, the changes that were reported before it began count as loaded. Calls must not
// overlap.
func (f *freshness) refresh(ctx context.Context, load func(context.Context) error) error {
	began, covered := time.Now(), f.reported.Load()
	if err := load(ctx); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loaded.Store(covered)
	close(f.progress)
	f.since, f.progress = began, make(chan struct{})
	return nil
}

// await waits for the changes that were reported before the call, so later ones cannot starve it.
func (f *freshness) await(ctx context.Context, closed <-chan struct{}) error {
	for want := f.reported.Load(); f.loaded.Load() < want; {
		f.mu.Lock()
		progress, deadline, done := f.progress, f.since.Add(MaxStale), f.loaded.Load() >= want
		f.mu.Unlock()
		if done {
			break
		}
		select {
		case <-progress:
		case <-time.After(time.Until(deadline)):
			return ErrStale
		case <-closed:
			return ErrStale
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
