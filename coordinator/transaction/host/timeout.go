package host

import (
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/internal/state"
)

// Outages describes the time in which producers cannot end their transactions. That time does not
// count towards a transaction's timeout.
type Outages struct {
	// Downtime returns the total of that time while this host has run. It must not block or be nil.
	Downtime func() time.Duration
	// AfterFailover restarts the timeouts of the open transactions that the host loads, because it
	// cannot know when its predecessor stopped serving. This extends a transaction by at most the
	// longest timeout that is allowed, so that repeated failovers cannot keep it open.
	AfterFailover bool
}

// Exclude sets the outages. Call it before the host starts.
func (h *Host) Exclude(o Outages) { h.outages = o }

// startTimeout notes that a locked entry's next transaction may begin now.
func (h *Host) startTimeout(e *entry) { e.downtimeBefore = h.outages.Downtime() }

// resumeTimeout extends the timeout of a transaction that has been loaded.
func (h *Host) resumeTimeout(e *entry, s *state.State) {
	if h.outages.AfterFailover && s.Phase == transaction.Ongoing {
		e.downtimeBefore -= min(max(time.Since(s.Started), 0), h.cfg.MaxTimeout)
	}
}

// deadline returns when a locked entry's transaction times out, or its idle ID expires.
func (h *Host) deadline(e *entry, s *state.State) time.Time {
	deadline := s.Deadline(h.cfg.IDExpiration)
	if s.Phase == transaction.Ongoing {
		return deadline.Add(h.outages.Downtime() - e.downtimeBefore)
	}
	return deadline
}
