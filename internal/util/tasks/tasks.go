// Package tasks runs background goroutines, wakes them, and ends them together.
package tasks

import (
	"context"
	"sync"
	"time"
)

// Group is a set of goroutines that share one context.
type Group struct {
	ctx     context.Context
	cancel  context.CancelFunc
	mu      sync.Mutex // keeps Go from starting a goroutine during Stop
	running sync.WaitGroup
	parent  *Group // runs the goroutines of a subgroup
}

// New returns a group that accepts goroutines until Stop.
func New() *Group {
	ctx, cancel := context.WithCancel(context.Background())
	return &Group{ctx: ctx, cancel: cancel}
}

// Subgroup returns a group that ends with g, or earlier. Only the Stop of g waits for its goroutines.
func (g *Group) Subgroup() *Group {
	ctx, cancel := context.WithCancel(g.ctx)
	return &Group{ctx: ctx, cancel: cancel, parent: g}
}

// Context returns the context that Stop cancels.
func (g *Group) Context() context.Context { return g.ctx }

// Go runs f in a goroutine. After Stop it does not, and returns false.
func (g *Group) Go(f func(context.Context)) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		return false
	}
	if g.parent != nil {
		return g.parent.Go(func(context.Context) { f(g.ctx) })
	}
	g.running.Go(func() { f(g.ctx) })
	return true
}

// Do runs f as Go does, and waits for its result. After Stop it returns context.Canceled.
func (g *Group) Do(f func(context.Context) error) error {
	result := make(chan error, 1)
	if !g.Go(func(ctx context.Context) { result <- f(ctx) }) {
		return context.Canceled
	}
	return <-result
}

// Repeat runs f at an interval in a goroutine, until Stop.
func (g *Group) Repeat(interval time.Duration, f func(context.Context)) {
	g.Go(func(ctx context.Context) {
		Every(ctx, interval, func() bool {
			f(ctx)
			return true
		})
	})
}

// Stop cancels the context and waits for all goroutines.
func (g *Group) Stop() {
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.running.Wait()
}

// Every calls f at an interval, until f returns false or ctx ends.
func Every(ctx context.Context, interval time.Duration, f func() (again bool)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if !f() {
			return
		}
	}
}

// Repeat calls f at an interval, in the background. stop waits for a call that is running.
func Repeat(interval time.Duration, f func()) (stop func()) {
	g := New()
	g.Repeat(interval, func(context.Context) { f() })
	return g.Stop
}
