package server

import "time"

// mute records that a throttled client's next request must wait for d (KIP-219). awaitUnmuted does the waiting. mute
// reports whether d is positive.
func (c *conn) mute(d time.Duration) bool {
	if d > 0 {
		c.mutedUntil.Store(int64(c.age() + d))
	}
	return d > 0
}

// mutedFor is how long the connection stays muted; it is not positive if the connection may be read.
func (c *conn) mutedFor() time.Duration { return time.Duration(c.mutedUntil.Load()) - c.age() }

// awaitUnmuted waits until the quota delay has passed, the connection is canceled, or the shutdown begins.
//
// A client may exit while its requests wait, and a throttle has no upper limit. Once the connection of such a client
// has waited for idle_timeout, its context is canceled, which ends this delay and all later ones. The waiting
// requests with acks=0 are still stored, and the first response closes the connection without being sent.
func (c *conn) awaitUnmuted() {
	left := c.mutedFor()
	if left <= 0 {
		return
	}
	began := c.age()
	for ; left > 0; left = c.mutedFor() {
		untilIdle := c.s.cfg.IdleTimeout
		if c.HungUp() {
			c.abandonedSince.CompareAndSwap(0, int64(began))
			untilIdle -= c.age() - time.Duration(c.abandonedSince.Load())
		}
		if untilIdle <= 0 {
			c.cancel()
			return
		}
		select {
		case <-time.After(min(left, untilIdle)):
		case <-c.ctx.Done():
			return
		case <-c.s.drain.Done():
			return
		}
	}
}
