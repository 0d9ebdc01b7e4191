package alarm

import "math"

// This file decides what time does to an alarm: when a probe is due, and when the alarm ends without proof.

const forever Ticks = math.MaxInt64

// Tick is the event that time has passed, and reports whether to start a probe. The host does not
// call it while one is in flight.
func (a *Alarm) Tick(now Ticks) (probe bool) {
	a.advance(now)
	switch {
	case a.stillSuppressed(): // the alarm waits for the end of the other problem
	case a.probeDue(now): // even an expired alarm gets it, because the probe may fail
		return true
	case a.expired(now):
		a.state = Inactive
	}
	return false
}

func (a *Alarm) probeDue(now Ticks) bool {
	if now-a.lastProbe < Interval {
		return false
	}
	if a.probing != Passive {
		return true
	}
	// A passive probe only asks whether a slow backend causes the problem. A backend that gets slow long after the last
	// failure is not the cause.
	return a.lag.state == lagging || a.established() && a.failedLately(now)
}

func (a *Alarm) expired(now Ticks) bool {
	lifetime := a.lifetime()
	if a.lag.state == lagging { // weak evidence does not count while the backend is slow
		lifetime = max(lifetime, Retention)
	}
	return now-a.lastFailure > lifetime
}

// lifetime returns how long the alarm outlasts its last failure.
func (a *Alarm) lifetime() Ticks {
	switch {
	case a.state == Unconfirmed, a.state == Pending:
		return Grace
	case a.hasWeakEvidence():
		return Quiet
	case a.evidence.needsWrite():
		return forever
	}
	return Retention
}

// hasWeakEvidence reports whether something suggests, without proof, that the cause is gone or will go by itself: a
// probe has passed, a wider outage explains the failures, or a slow backend explains the failed requests.
func (a *Alarm) hasWeakEvidence() bool {
	return a.evidence == passing || a.excuse.state != noExcuse || a.probing == Passive && a.lag.state != noLag
}

// NeedsWrite reports whether nothing but a client's success can end the alarm.
func (a *Alarm) NeedsWrite() bool { return a.lifetime() == forever }
