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

// Run orders start and stop, because a promotion can come while the gateway stops.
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

// promoted returns a flag that is set before all callbacks that are registered later run.
func promoted(r scaleout.Roles) *atomic.Bool {
	var flag atomic.Bool
	r.OnPromotion(func(context.Context) error {
		flag.Store(true)
		return nil
	})
	return &flag
}
