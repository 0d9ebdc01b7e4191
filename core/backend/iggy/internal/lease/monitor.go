package lease

import "time"

// Member is what the journal has of a member.
type Member struct {
	// Grace is 0 for a member that acts for the whole Duration.
	Duration, Grace      time.Duration
	Revoked, Unreachable bool
}

// MonitorAction is what the host of a Monitor does next. After a failed write, it waits for the
// next Tick, which repeats the action if it is still due.
type MonitorAction int

const (
	// Nothing is due.
	Nothing MonitorAction = iota
	// Probe is to call the member, and to pass the result to Monitor.Probed.
	Probe
	// Revoke is to store Member.Revoked.
	Revoke
	// Remove comes once, when the member has certainly stopped acting. Monitor.Ended stays true.
	Remove
	// MarkUnreachable is to store Member.Unreachable.
	MarkUnreachable
	// MarkReachable is to clear it.
	MarkReachable
)

// Monitor decides for the controller whether one member keeps its lease.
type Monitor struct {
	// granted is no earlier than the start of any lease of the member.
	granted time.Time
	// revoked is when the journal was first seen to revoke the member.
	revoked time.Time
	ended   bool

	// The other fields only decide when to suspect the member.

	// heard is when it was last known to run and to reach Iggy, and reached when it last responded.
	heard, reached time.Time
	// stalled is when the controller last waited for Iggy. The member is not to blame for the time before.
	stalled time.Time
	// dropped is true if its connection has broken since the last grant.
	dropped bool
	// probed is when the last probe began, and found is the result of the last that has ended.
	probed  time.Time
	probing bool
	found   Finding
	// The probes that began from firstRefused to lastRefused have all failed, and none before the last grant.
	firstRefused, lastRefused time.Time
}

// NewMonitor assumes that the member has just been granted a lease, perhaps by an earlier controller.
func NewMonitor(now time.Time) Monitor { return Monitor{granted: now, heard: now, reached: now} }

// Granted returns the time of the last grant.
func (m *Monitor) Granted() time.Time { return m.granted }

// Silence returns for how long the member has not been known to run and to reach Iggy.
func (m *Monitor) Silence(now time.Time) time.Duration { return m.since(now, m.heard) }

// Ended reports whether the member gets no further lease, and may be removed.
func (m *Monitor) Ended() bool { return m.ended }

// Quit is the event that the member has ended its lease itself.
func (m *Monitor) Quit() { m.ended = true }

// Renew is the event that the member asks for a lease, and reports whether it gets one. lag is how
// long it has been without Iggy, or without a grant.
func (m *Monitor) Renew(now time.Time, lag time.Duration) bool {
	if !m.ended {
		m.granted, m.heard, m.dropped = now, now.Add(-lag), false
		m.firstRefused, m.lastRefused = time.Time{}, time.Time{}
	}
	return !m.ended
}

// Dropped is the event that a call of the member was cut off.
func (m *Monitor) Dropped() { m.dropped = true }

// Stalled is the event that the controller has waited for Iggy.
func (m *Monitor) Stalled(now time.Time) { m.stalled = now }

// Probed is the event that a Probe has ended.
func (m *Monitor) Probed(now time.Time, found Finding) {
	m.probing, m.found = false, found
	if found == Alive {
		m.reached = now
	}
	if found == Alive || found == Silent || !m.probed.After(m.granted) {
		m.firstRefused, m.lastRefused = time.Time{}, time.Time{}
	} else {
		m.lastRefused = m.probed
		if m.firstRefused.IsZero() {
			m.firstRefused = m.probed
		}
	}
}

// Tick is the event that time has passed. stored was read before now.
func (m *Monitor) Tick(now time.Time, stored Member) MonitorAction {
	if !stored.Revoked {
		m.revoked = time.Time{}
	} else if m.revoked.IsZero() {
		m.revoked = now
	}
	switch {
	case m.ended:
		return Nothing
	case now.Sub(m.granted) >= stored.Duration, stored.Revoked && stored.Grace > 0 && now.Sub(m.revoked) >= stored.Grace:
		m.ended = true
		return Remove
	case stored.Revoked:
		return Nothing
	}
	return m.suspect(now, stored)
}

func (m *Monitor) suspect(now time.Time, stored Member) MonitorAction {
	// A member may be silent or unreachable for this long. With its grace, that is less than its
	// iggy.lease_time, which is half of its lease.
	timeout, silence := stored.Duration*2/5, m.Silence(now)
	watched := stored.Grace > 0 && !stored.Unreachable
	overdue := watched && m.since(now, m.granted) > stored.Grace/2
	crashed := !m.firstRefused.IsZero() && (m.found == Dead || m.lastRefused.Sub(m.firstRefused) >= Usable(stored.Grace))
	if overdue { // a member is unreachable only if the calls fail in one direction
		m.reached = now
	}
	interval := timeout / 4
	if overdue || watched && m.dropped {
		interval = min(interval, stored.Grace/8)
	}
	switch {
	case stored.Grace > 0 && silence >= timeout, overdue && crashed:
		return Revoke
	case !stored.Unreachable && m.found != Alive && m.since(now, m.reached) >= timeout && silence < timeout/2:
		return MarkUnreachable
	case stored.Unreachable && m.found == Alive && !m.probing && !m.probed.IsZero():
		return MarkReachable
	case !m.probing && now.Sub(m.probed) >= interval:
		m.probing, m.probed = true, now
		return Probe
	}
	return Nothing
}

// since returns the time since t, or since the controller last waited for Iggy.
func (m *Monitor) since(now, t time.Time) time.Duration { return min(now.Sub(t), now.Sub(m.stalled)) }
