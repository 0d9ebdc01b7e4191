package alarm

// Ticks is a time or a duration, in seconds for which the process has run.
type Ticks = int64

const (
	// Grace is how long an operation must keep failing to be a problem. A normal failover is shorter.
	Grace Ticks = 30
	// Quiet is how long calls must go without a failure before weak evidence ends an alarm, such as a passed probe
	// that does not do all that the calls did.
	Quiet Ticks = 20
	// Retention is how long an alarm outlasts its last failure if nothing can confirm or end it.
	Retention Ticks = 300
	// Interval is the pause between two probes. The host repeats Excuse and Suppress as often.
	Interval Ticks = 5
	// Slow is the duration from which a probe shows that the backend lags.
	Slow Ticks = 2
)

// State is that of an Alarm. These are all of its transitions:
//
//	From             To               When                                          Method
//	Unconfirmed      Pending, Firing  a call or probe fails                         fail
//	Pending          Firing           the failures span Grace                       fail
//	Pending, Firing  Suppressed       another problem with the cause is listed      Suppress
//	Suppressed       Pending, Firing  a call or probe fails after that problem      fail
//	Suppressed       Firing           a probe has the result WritesFail             Probed
//	Suppressed       Firing           two probes are slow after that problem        probeWasSlow
//	Suppressed       Firing           that problem ends soon after a failure        Unsuppress
//	any              Inactive         a probe proves that the cause is gone         probePassed
//	any              Inactive         nothing has failed for the alarm's lifetime   Tick
//
// An alarm never fires before its failures span Grace.
type State uint8

const (
	// Inactive means that nothing is wrong. It is final: the host must drop the alarm, and send it no further event.
	Inactive State = iota
	// Unconfirmed means that calls have ended badly, but perhaps because of their clients.
	Unconfirmed
	// Pending means that the operation has been failing for less than Grace.
	Pending
	// Firing is the only state that is listed as a problem.
	Firing
	// Suppressed means that another problem is listed instead, or was until lately.
	Suppressed
)

// Alarm follows one operation on one subject. The times of its events must not decrease.
type Alarm struct {
	probing Probing

	state    State
	evidence evidence
	excuse   excuse
	lag      lag

	firstFailure Ticks // when the failures began; not set while the alarm is Unconfirmed
	lastFailure  Ticks // of a call or probe; at first, when the alarm was created
	lastProbe    Ticks // when a probe last ended; at first, when the alarm was created
}

// New returns an Unconfirmed alarm.
func New(now Ticks, p Probing) Alarm {
	return Alarm{probing: p, state: Unconfirmed, lastFailure: now, lastProbe: now}
}

// State returns the state.
func (a *Alarm) State() State { return a.state }

// Since returns when the failures began.
func (a *Alarm) Since() Ticks { return a.firstFailure }

// CallFailed is the event that a client's call, which began at a time, has failed or is overdue.
func (a *Alarm) CallFailed(now, began Ticks) {
	a.advance(now)
	a.excuse.callFailed(began)
	a.lag.callFailed()
	a.evidence.callFailed(a.probing, began > a.lastProbe)
	a.fail(now, began)
}

// CallRejected is the event of an error that may be a plugin's refusal of a bad request. It counts as a failure
// only if a probe has shown that the request is not to blame, and reports whether it counted.
func (a *Alarm) CallRejected(now, began Ticks) (counted bool) {
	if !a.evidence.requestsAreBlameless() {
		return false
	}
	a.CallFailed(now, began)
	return true
}

// Excuse is the event of a wider outage that may explain the failures, but need not be listed as a problem yet. It does
// not change the State, so the alarm can still fire. But if calls fail only during the outage, the alarm ends soon after
// it, without proof.
func (a *Alarm) Excuse(now Ticks) { a.excuse.outageSeen(now) }

// Suppress is the event that a listed problem explains the failures. It excuses the alarm, and also keeps it from being
// listed beside that problem. The alarm can fire again if its failures outlast the problem. An Unconfirmed alarm ignores
// the event, and so gets no excuse either.
func (a *Alarm) Suppress(now Ticks) {
	if a.state != Unconfirmed {
		a.state = Suppressed
		a.Excuse(now)
	}
}

// Unsuppress is the event that no other problem explains the failures any more. The host need not send it: a suppressed
// alarm normally waits for new evidence, such as the next failure. It is for an operation that may go on failing without
// the other problem, and makes an alarm with recent failures fire at once.
func (a *Alarm) Unsuppress(now Ticks) {
	if a.established() && a.failedLately(now) {
		a.state = Firing
	}
}

// advance makes the transitions that only take time. Each event that depends on them calls it first.
func (a *Alarm) advance(now Ticks) {
	a.excuse.advance(now)
	a.lag.advance(now)
}

// fail notes the failure of a call or probe.
func (a *Alarm) fail(now, began Ticks) {
	if a.state == Unconfirmed {
		// A call that has hung counts for at most Interval, because others may have succeeded meanwhile. Probes then show
		// whether the failures last. No probe can repeat a Passive operation, so there the whole wait counts, and one
		// request that has hung for Grace is enough.
		a.firstFailure = began
		if a.probing != Passive {
			a.firstFailure = max(began, now-Interval)
		}
	}
	a.lastFailure = now
	switch {
	case a.stillSuppressed():
	case a.spansGrace():
		a.state = Firing
	default:
		a.state = Pending
	}
}

// spansGrace reports whether the operation has failed for long enough to be a problem.
func (a *Alarm) spansGrace() bool { return a.lastFailure-a.firstFailure >= Grace }

// established reports whether the alarm fires, or would if it were not suppressed.
func (a *Alarm) established() bool {
	return a.state == Firing || a.state == Suppressed && a.spansGrace()
}

// stillSuppressed reports whether the problem that has suppressed the alarm may still exist.
func (a *Alarm) stillSuppressed() bool {
	return a.state == Suppressed && a.excuse.state == outageOngoing
}

func (a *Alarm) failedLately(now Ticks) bool { return now-a.lastFailure <= Quiet }
