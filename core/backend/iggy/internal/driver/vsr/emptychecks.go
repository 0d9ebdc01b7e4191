package vsr

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// emptyChecks lets the checks of a topic's empty responses share requests for its statistics. After a start, every
// empty partition needs a check, and each response describes all partitions. The zero value is ready for use.
type emptyChecks struct {
	mu       sync.Mutex
	inFlight map[driver.Topic]chan struct{} // closed when the result is cached
}

// await waits for other callers' requests until cached returns true. If mustAsk is true, the caller has to request the
// statistics itself, and then call done.
//
// The request in flight may have begun too early for the caller, but the next one has not. So the caller waits for at
// most two, and does not queue behind a series of failures.
func (c *emptyChecks) await(ctx context.Context, t driver.Topic, cached func() bool) (mustAsk bool, done func()) {
	for range 2 {
		if cached() {
			return false, nil
		}
		finished, own := c.join(t)
		if own {
			return true, func() { c.finish(t) }
		}
		select {
		case <-finished:
		case <-ctx.Done():
		}
	}
	return !cached(), func() {}
}

// join returns the channel of the topic's request in flight. If there is none, it registers the caller's own.
func (c *emptyChecks) join(t driver.Topic) (finished <-chan struct{}, own bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if other, ok := c.inFlight[t]; ok {
		return other, false
	}
	if c.inFlight == nil {
		c.inFlight = map[driver.Topic]chan struct{}{}
	}
	c.inFlight[t] = make(chan struct{})
	return nil, true
}

func (c *emptyChecks) finish(t driver.Topic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.inFlight[t])
	delete(c.inFlight, t)
}
