package host

import "time"

// Downtime returns the total time for which members' requests could not reach the host because of
// an outage. It must not block, and its result must never decrease.
type Downtime func() time.Duration

// WithDowntime excludes the time that d reports from session and rebalance timeouts, so that an
// outage does not remove members that could not send heartbeats.
func WithDowntime(d Downtime) Option { return func(h *Host) { h.downtime = d } }

func noDowntime() time.Duration { return 0 }

// lockEntry locks a group's entry, and postpones the group's timeouts by the downtime that has
// accumulated since the entry was last locked.
func (c *Host) lockEntry(e *entry) {
	e.mu.Lock()
	if total := c.downtime(); total > e.downtime {
		e.machine.Postpone(total - e.downtime)
		e.downtime = total
	}
}
