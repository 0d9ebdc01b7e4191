package tasks

import (
	"context"
	"sync"
)

// Gate admits work while a resource is usable, between Open and Shut, and drains that work before
// the resource is closed. The zero Gate is ready for use.
type Gate struct {
	mu     sync.Mutex
	within context.Context // canceled by Shut; nil while the gate is shut
	end    context.CancelFunc
	inside sync.WaitGroup
}

// Open starts admitting work.
func (g *Gate) Open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.within, g.end = context.WithCancel(context.Background())
}

// Shut stops admitting work, cancels the contexts of admitted work, and waits
// until it has finished or ctx ends.
func (g *Gate) Shut(ctx context.Context) error {
	g.mu.Lock()
	open := g.within != nil
	g.within = nil
	g.mu.Unlock()
	if !open {
		return nil
	}
	g.end()
	left := make(chan struct{})
	go func() { g.inside.Wait(); close(left) }()
	select {
	case <-left:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Enter admits work, and returns a context that is also canceled by Shut. Call
// leave when the work is done. If the gate is shut, ok is false and leave is
// nil.
func (g *Gate) Enter(ctx context.Context) (_ context.Context, leave func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.within == nil {
		return ctx, nil, false
	}
	g.inside.Add(1)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(g.within, cancel)
	return ctx, func() { stop(); cancel(); g.inside.Done() }, true
}
