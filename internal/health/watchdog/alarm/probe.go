package alarm

// This file decides what the result of a probe does to an alarm.

// Probing is how an operation is tested.
type Probing uint8

const (
	// Repeat does just what the call did, as for a read.
	Repeat Probing = iota
	// DryRun does as much of a write as leaves no trace, and may miss the cause.
	DryRun
	// Passive is for an operation that the watchdog cannot repeat, such as a client's request. Its probes only measure
	// the backend's speed, and have the result Timed. The success of another client counts as Passed.
	Passive
)

// Result is that of a probe.
type Result uint8

const (
	// Failed means that the probe has failed too.
	Failed Result = iota
	// Passed means that the probe has met no error.
	Passed
	// Inconclusive means that only a real write can test the cause.
	Inconclusive
	// WritesFail is like Inconclusive, but also says that the storage responds to everything except writes. If the
	// backend's health check fails too, those writes are the reason. So that outage is no excuse for the alarm.
	WritesFail
	// Rejected means that a plugin that decorates the backend has given the probe the same error as the calls. So their
	// records are not to blame. But the plugin may refuse everything on purpose, so the probe does not count as a failure.
	Rejected
	// Timed says nothing but how long the backend has taken.
	Timed
)

// Probed is the event that a probe has ended. Both its result and its duration count.
func (a *Alarm) Probed(now, began Ticks, r Result) {
	a.advance(now)
	slow := now-began >= Slow
	switch r {
	case Passed:
		a.probePassed(slow)
	case Failed:
		a.evidence = failing
		a.fail(now, began)
	case Inconclusive:
		a.evidence = untestable
	case WritesFail:
		a.evidence = untestable
		if a.established() {
			a.excuse.withdraw()
			a.fail(now, began)
		}
	case Rejected:
		a.evidence = rejecting
	case Timed:
	}
	if slow {
		a.probeWasSlow(now)
	}
	a.lastProbe = now
}

// probePassed ends the alarm if the probe proves enough. Otherwise a quick probe is weak evidence.
func (a *Alarm) probePassed(slow bool) {
	switch {
	case a.lag.state == lagging, slow && a.established():
		// The backend is slow, so the probe may have been lucky while calls still time out.
	case a.state == Unconfirmed, a.probesDetectCause():
		a.state = Inactive
	case !slow:
		a.evidence.probePassed()
	}
}

// probesDetectCause reports whether a probe would fail if the cause still existed.
func (a *Alarm) probesDetectCause() bool {
	switch a.probing {
	case Repeat:
		return true
	case DryRun:
		// Dry runs detect this cause if the previous one has failed. Such a probe sets lastFailure and lastProbe to the
		// same time. A call that has failed in a later second moves lastFailure on, and may have another cause. The times
		// are also equal in a new alarm that has had no probe, but that one is not Firing.
		previousFailed := a.evidence == failing && a.lastFailure == a.lastProbe
		return a.state == Firing && previousFailed
	}
	return false
}

// probeWasSlow prolongs an established alarm. It never establishes one, because a single slow probe is normal after an
// outage. For the same reason, a suppressed alarm fires only at the second slow probe after the problem that has
// suppressed it.
func (a *Alarm) probeWasSlow(now Ticks) {
	if !a.established() {
		return
	}
	// This slow probe is the second if there was an earlier one, and that did not fall into a wider outage.
	isSecond := a.lag.state != noLag && !a.excuse.covers(a.lag.lastSlowProbe)
	if isSecond {
		a.state = Firing
	}
	a.lag.probeWasSlow(now)
}
