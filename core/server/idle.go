package server

import "time"

// This file decides when idle_timeout closes a connection. A handler can postpone that while its client works on a job.

// idleLimit returns the age at which the connection is closed if it stays idle.
func (c *conn) idleLimit() time.Duration {
	return time.Duration(max(c.idleSince.Load(), c.busyUntil.Load())) + c.s.cfg.IdleTimeout
}

// ExpectSilence implements requests.IdleTimer. The requests that call it never overlap.
func (c *conn) ExpectSilence(d time.Duration) {
	c.busyUntil.Store(max(c.busyUntil.Load(), int64(c.age()+d)))
}
