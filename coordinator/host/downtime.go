package host

import "time"

// Downtime returns for how long, in total, the members' requests could not reach the host. It must
// not block, and its result must not fall.
type Downtime func() time.Duration

// WithDowntime keeps that time from counting against sessions and rebalances.
func WithDowntime(d Downtime) Option { return func(h *Host) { h.downtime = d } }

func noDowntime() time.Duration { return 0 }

// acquire locks an entry, and postpones its timeouts by the downtime since it was last locked.
func (c *Host) acquire(e *entry) {
	e.mu.Lock()
	if total := c.downtime(); total > e.downtime {
		e.machine.Postpone(total - e.downtime)
		e.downtime = total
	}
}
