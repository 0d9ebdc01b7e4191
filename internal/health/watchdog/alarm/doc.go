// Package alarm decides when an operation that fails is a problem, and when that has ended. It is a
// pure state machine: time and the results of calls and probes are its inputs, and package watchdog
// does the I/O. The scripts in testdata show each rule.
//
// A call is an attempt at the operation on behalf of a client, and a probe is a test that the watchdog makes itself.
// The host is the code that keeps the alarms and feeds them events, which is package watchdog.
//
// # How an alarm begins
//
// The host creates an alarm when a call ends badly. The alarm fires once calls or probes have failed for Grace, unless
// another problem with the same cause is listed. alarm.go has the transitions of its [State].
//
// # How an alarm ends
//
// When the call that failed succeeds, the host drops the alarm. But clients give up, and silence is no sign of health.
// So an alarm also ends when a probe proves that the cause is gone (probe.go), or when nothing has failed for long
// enough (expiry.go). How long that is depends on three small state machines, which know nothing of each other:
//
//   - evidence.go: what have the probes shown?
//   - excuse.go: does a wider outage explain the failures?
//   - lag.go: does a slow backend explain them?
package alarm
