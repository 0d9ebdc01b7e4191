package entrysync

import (
	"context"
	"sync"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// retryInterval is the pause after an attempt that failed.
const retryInterval = time.Second

// task runs a function in the background, until an attempt that began after the latest request
// has succeeded. It has no goroutine while it is idle.
type task struct {
	attempt func(context.Context) error
	group   *tasks.Group

	mu      sync.Mutex
	due     bool
	running bool
}

func (t *task) request() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.due = true
	t.running = t.running || t.group.Go(t.run)
}

func (t *task) run(live context.Context) {
	for live.Err() == nil && t.next() {
		ctx, cancel := context.WithTimeout(live, attemptTimeout)
		err := t.attempt(ctx)
		cancel()
		if err != nil {
			t.request()
			_ = backoff.Sleep(live, retryInterval) // the loop notices the end
		}
	}
}

// next reports whether an attempt is due, and takes it on.
func (t *task) next() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running, t.due = t.due, false
	return t.running
}
