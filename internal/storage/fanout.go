package storage

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
)

// This file reads many partitions at once, where the backend has to wait for them.

// ReadEach calls read for every item, and returns when all calls have. It goes through the items in
// order on the caller's goroutine. Whenever a call reports [backend.Waiting], one more goroutine
// joins in, up to limit in all, which is the backend's Concurrency.Reads.
//
// A panic in any call ends the work, and continues on the caller's goroutine.
func ReadEach[T any](ctx context.Context, limit int, items []T, read func(context.Context, *T)) {
	if limit <= 1 || len(items) <= 1 {
		for i := range items {
			read(ctx, &items[i])
		}
		return
	}
	g := &fanout[T]{items: items, read: read, unstarted: min(limit, len(items)) - 1}
	g.ctx = backend.WithWaiting(ctx, g.grow)
	defer g.wait()
	g.work()
}

// fanout is one call of ReadEach.
type fanout[T any] struct {
	ctx   context.Context
	items []T
	read  func(context.Context, *T)
	next  atomic.Int64 // index of the first item that nobody has taken

	helpers   sync.WaitGroup
	mu        sync.Mutex
	unstarted int // goroutines that may still be started
	panicked  error
}

func (g *fanout[T]) work() {
	for i := g.next.Add(1) - 1; i < int64(len(g.items)); i = g.next.Add(1) - 1 {
		g.read(g.ctx, &g.items[i])
	}
}

// grow starts a helper, if there is work for it.
func (g *fanout[T]) grow() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.unstarted > 0 && g.next.Load() < int64(len(g.items)) {
		g.unstarted--
		g.helpers.Go(g.help)
	}
}

func (g *fanout[T]) help() {
	defer func() {
		if p := recover(); p != nil {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.next.Store(int64(len(g.items)))
			g.panicked = fmt.Errorf("%v\n%s", p, debug.Stack())
		}
	}()
	g.work()
}

// wait hands out no more items, and waits for the helpers.
func (g *fanout[T]) wait() {
	g.mu.Lock()
	g.next.Store(int64(len(g.items)))
	g.mu.Unlock()
	g.helpers.Wait()
	if g.panicked != nil {
		panic(g.panicked)
	}
}
