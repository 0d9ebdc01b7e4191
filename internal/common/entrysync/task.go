package entrysync

import (
	"context"
	"sync"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// retryInterval is the pause after an attempt that failed.
const retryInterval = time.Second

// task runs a function in the background, until an attempt that began after the latest request
// has succeeded. It has no goroutine while it is idle.
type task struct {
	attempt func(context.Context) error

	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu      sync.Mutex
	due     bool
	running bool
}

func newTask(attempt func(context.Context) error) *task {
	t := &task{attempt: attempt}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

func (t *task) request() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.due = true
	if !t.running && t.ctx.Err() == nil {
		t.running = true
		t.work.Go(t.run)
	}
}

func (t *task) stop() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.work.Wait()
}

func (t *task) run() {
	for t.next() {
		ctx, cancel := context.WithTimeout(t.ctx, attemptTimeout)
		err := t.attempt(ctx)
		cancel()
		if err != nil {
			t.request()
			_ = backoff.Sleep(t.ctx, retryInterval) // next notices the end
		}
	}
}

// next reports whether an attempt is due, and takes it on.
func (t *task) next() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running = t.due && t.ctx.Err() == nil
	t.due = false
	return t.running
}
