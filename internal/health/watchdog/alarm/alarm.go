// Package alarm decides when an operation that fails is a problem, and when that has ended. It is a
// pure state machine: time and the results of calls and probes are its inputs, and package watchdog
// does the I/O. The scripts in testdata show each rule.
//
//	Inactive ──▶ Unconfirmed ──▶ Pending ──▶ Firing ◀──▶ Suppressed
//	      abandoned         failure     failures     another problem
//	        call                        for Grace     has the cause
//
// A call is an attempt at the operation on behalf of a client, and a probe is a test that the watchdog makes itself.
// The host is the code that keeps the alarms and feeds them events, which is package watchdog.
//
// When the call that failed succeeds, the alarm is over, and the host drops it. But clients give up, and silence is no
// sign of health. An alarm therefore also takes the results of probes, and its [Probing] says how much those prove.
//
// A wider outage, such as a backend that fails its health check, excuses an alarm: the calls have probably failed only
// because of it. If that outage is listed as a problem, it also suppresses the alarm.
//
// On a slow backend, requests time out although single calls and probes pass. So an alarm also lasts
// while its probes are slow, and one about requests ends when they are quick again.
//
// The diagram thus shows only a part of an alarm's state. How soon the alarm ends also depends on the result of the
// latest probe, on when a probe was last slow, and on whether the alarm is excused; see Alarm.lifetime.
package alarm

import "math"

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

	forever Ticks = math.MaxInt64
)

// State is that of an Alarm.
type State uint8

const (
	// Inactive means that nothing is wrong. It is final, so the host drops the alarm.
	Inactive State = iota
	// Unconfirmed means that calls have ended badly, but perhaps because of their clients.
	Unconfirmed
	// Pending means that the operation has been failing for less than Grace.
	Pending
	// Firing is the only state that is listed as a problem.
	Firing
	// Suppressed means that another problem is listed instead.
	Suppressed
)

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
	// Failed is also assumed until the first probe.
	Failed Result = iota
	// Passed means that the probe has met no error.
	Passed
	// Inconclusive means that only a real write can test the cause.
	Inconclusive
	// WritesFail is like Inconclusive, but also says that only writes fail. An outage that seemed to excuse the alarm
	// was then caused by those writes, and is no excuse.
	WritesFail
	// Rejected means that a plugin has given the probe the same error as the calls. The error thus
	// does not depend on their records, but it may still be the plugin's policy.
	Rejected
	// Timed says nothing but how long the backend has taken.
	Timed
	// missed replaces Passed when a call fails after the probe has passed, which shows that probes miss the cause.
	// Unlike Inconclusive, it does not show that the storage fails.
	missed
)

// needsWrite reports whether no later probe can show that the cause has ended.
func (r Result) needsWrite() bool { return r == Inconclusive || r == missed }

// Alarm follows one operation on one subject.
type Alarm struct {
	probing Probing
	state   State
	// first is when the failures began, and last is the time of the latest.
	first, last Ticks
	// probe is the latest result, from probedAt.
	probe    Result
	probedAt Ticks
	// slowAt is when a probe was last slow, or 0 if none was. A call that fails more than Quiet after that resets it
	// to 0, because slowness is then not the cause.
	slowAt Ticks
	// excusedUntil is the time until which a wider outage excuses failures, or 0 if the alarm has no excuse. A call
	// that begins later and fails too resets it to 0.
	excusedUntil Ticks
}

// New returns an Unconfirmed alarm.
func New(now Ticks, p Probing) Alarm {
	return Alarm{probing: p, state: Unconfirmed, last: now, probedAt: now}
}

// State returns the state.
func (a *Alarm) State() State { return a.state }

// Since returns when the failures began.
func (a *Alarm) Since() Ticks { return a.first }

// CallFailed is the event that a client's call, which began at a time, has failed or is overdue.
func (a *Alarm) CallFailed(now, began Ticks) {
	if began > a.excusedUntil {
		a.excusedUntil = 0
	}
	if !a.lags(now) {
		a.slowAt = 0
	}
	switch {
	case a.probing == Passive:
		a.probe = Failed
	case a.probe == Passed && began > a.probedAt:
		a.probe = missed
	}
	a.fail(now, began)
}

// CallRejected is the event of an error that may be a plugin's refusal of a bad request. It counts
// only if a probe has shown otherwise, and reports whether it did.
func (a *Alarm) CallRejected(now, began Ticks) (counted bool) {
	if a.probe != Rejected && a.probe != Inconclusive {
		return false
	}
	a.CallFailed(now, began)
	return true
}

// fail notes the failure of a call or probe. It makes the alarm Pending or Firing, unless that is still suppressed.
func (a *Alarm) fail(now, began Ticks) {
	if a.state == Unconfirmed {
		a.first = began
		if a.probing != Passive { // other calls may have succeeded while this one hung
			a.first = max(began, now-Interval)
		}
	}
	a.last = now
	switch {
	case a.covered(now):
	case a.lasts():
		a.state = Firing
	default:
		a.state = Pending
	}
}

// lasts reports whether the failures span at least Grace.
func (a *Alarm) lasts() bool { return a.last-a.first >= Grace }

// covered reports whether the problem that has suppressed the alarm may still exist.
func (a *Alarm) covered(now Ticks) bool { return a.state == Suppressed && now <= a.excusedUntil }

// lags reports whether a probe has been slow lately.
func (a *Alarm) lags(now Ticks) bool { return a.slowAt != 0 && now-a.slowAt <= Quiet }

// probedSlowly notes a slow probe. That prolongs an established alarm, but never establishes one, because a single
// slow probe is normal after an outage.
func (a *Alarm) probedSlowly(now Ticks) {
	if !a.established() {
		return
	}
	if a.slowAt > a.excusedUntil { // the previous slow probe also came after any problem that suppressed the alarm
		a.state = Firing
	}
	a.slowAt = now
}

// established reports whether the alarm fires, or would unless suppressed.
func (a *Alarm) established() bool { return a.state != Unconfirmed && a.lasts() }

// Probed is the event that a probe has ended.
func (a *Alarm) Probed(now, began Ticks, r Result) {
	// reliable says whether a passed probe proves that the cause has ended. A Repeat always does. A DryRun does if the
	// alarm's latest failure was that of the previous probe, which shows that dry runs detect this cause.
	probeFailedLast := a.probe == Failed && a.last == a.probedAt
	dryRunDetectsCause := a.probing == DryRun && a.state == Firing && probeFailedLast
	reliable := a.probing == Repeat || dryRunDetectsCause
	a.probedAt = now
	if r == Failed {
		a.fail(now, began)
	}
	slow := now-began >= Slow
	if slow {
		a.probedSlowly(now)
	}
	switch r {
	case Passed:
		switch {
		case a.lags(now): // a probe has been slow lately, so this one may have been lucky
		case reliable, a.state == Unconfirmed:
			a.state = Inactive
		case !a.probe.needsWrite() && !slow:
			a.probe = Passed
		}
	case WritesFail:
		a.probe = Inconclusive
		if a.established() {
			a.excusedUntil = 0
			a.fail(now, began)
		}
	case Failed, Inconclusive, Rejected:
		a.probe = r
	}
}

// Excuse is the event of a wider outage, which need not be listed yet. If calls fail only during
// it, the alarm ends soon after it, without proof.
func (a *Alarm) Excuse(now Ticks) { a.excusedUntil = now + Interval }

// Suppress is Excuse for a problem that is listed. The alarm fires again if it outlasts that.
func (a *Alarm) Suppress(now Ticks) {
	if a.state != Unconfirmed {
		a.state = Suppressed
		a.Excuse(now)
	}
}

// Unsuppress is the event that the suppressing problem has ended, for an operation that may go on failing without it.
// An alarm with recent failures then fires without waiting for the next one.
func (a *Alarm) Unsuppress(now Ticks) {
	if a.state == Suppressed && a.lasts() && now-a.last <= Quiet {
		a.state = Firing
	}
}

// Tick is the event that time has passed, and reports whether to start a probe. The host does not
// call it while one is in flight.
func (a *Alarm) Tick(now Ticks) (probe bool) {
	if a.covered(now) {
		return false
	}
	probe = now-a.probedAt >= Interval
	lifetime := a.lifetime()
	if a.lags(now) {
		lifetime = max(lifetime, Retention)
	} else if a.probing == Passive { // a backend that gets slow later is not the cause
		probe = probe && a.established() && now-a.last <= Quiet
	}
	if !probe && now-a.last > lifetime { // a probe that is due decides first
		a.state = Inactive
	}
	return probe
}

// lifetime returns how long the alarm outlasts its last failure. For an alarm that is Firing or Suppressed,
// weak evidence shortens that to Quiet: a probe has passed, a wider outage has excused the failures
// (excusedUntil is set), or a slow backend explains the failed requests (slowAt is set).
func (a *Alarm) lifetime() Ticks {
	switch {
	case a.state == Unconfirmed, a.state == Pending:
		return Grace
	case a.probe == Passed, a.excusedUntil != 0, a.probing == Passive && a.slowAt != 0:
		return Quiet
	case a.probe.needsWrite():
		return forever
	}
	return Retention
}

// NeedsWrite reports whether nothing but a client's success can end the alarm.
func (a *Alarm) NeedsWrite() bool { return a.lifetime() == forever }
