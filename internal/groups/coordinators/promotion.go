package coordinators

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/iggykafka/gateway/internal/scaleout"
)

// promotion implements coordinator.Promotion.
type promotion struct {
	roles  scaleout.Roles
	onStop func(func(context.Context) error)
}

// Run calls start at the promotion. When the gateway stops, it calls stop if start has been called. A promotion can
// come while the gateway stops, so the two never overlap: the shutdown cancels a running start and waits for it.
func (p promotion) Run(start, stop func(context.Context) error) {
	var (
		mu      sync.Mutex
		started bool
	)
	running, cancel := context.WithCancel(context.Background())
	p.roles.OnPromotion(func(ctx context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		if err := running.Err(); err != nil {
			return err
		}
		ctx, interrupt := context.WithCancel(ctx)
		defer interrupt()
		defer context.AfterFunc(running, interrupt)()
		started = true
		return start(ctx)
	})
	p.onStop(func(ctx context.Context) error {
		cancel()
		mu.Lock()
		defer mu.Unlock()
		if !started {
			return nil
		}
		return stop(ctx)
	})
}

// promoted returns a flag that is set at the promotion. Callbacks that are registered after this call see it set.
func promoted(r scaleout.Roles) *atomic.Bool {
	var flag atomic.Bool
	r.OnPromotion(func(context.Context) error {
		flag.Store(true)
		return nil
	})
	return &flag
}
