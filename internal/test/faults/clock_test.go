package faults

import (
	"sync"
	"time"
)

// manualClock is a memory.Clock that moves only when a test advances it.
type manualClock struct {
	mu     sync.Mutex
	now    time.Time
	timers map[*func()]time.Time
}

func newManualClock() *manualClock {
	return &manualClock{now: time.Now(), timers: map[*func()]time.Time{}}
}

func (c *manualClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *manualClock) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timers[&f] = c.now.Add(d)
	c.fireDue()
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		_, pending := c.timers[&f]
		delete(c.timers, &f)
		return pending
	}
}

func (c *manualClock) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
	c.fireDue()
}

func (c *manualClock) fireDue() {
	for f, due := range c.timers {
		if !due.After(c.now) {
			delete(c.timers, f)
			go (*f)()
		}
	}
}
