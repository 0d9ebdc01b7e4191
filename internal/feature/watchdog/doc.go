// Package watchdog keeps the list of a gateway's problems (see package problem).
//
// The list has what the backend reports, and what the gateway sees of the other gateways. Below
// that is a net for causes that nobody has foreseen: the package wraps the backend, and watches the
// calls on which producers and consumers depend.
//
//   - A call that fails, or is overdue, makes its operation on its partition a suspect. An error that
//     answers a client's mistake does not.
//   - A call that ends because its client has left, or has set a short timeout, proves nothing. Its
//     suspect is only probed.
//   - A suspect becomes a problem when calls or probes have failed for 30 seconds without a success.
//     A normal failover is shorter.
//   - The next success of the operation ends it, or a probe.
//
// A read is probed by repeating it. A write cannot be repeated, and a record or marker of our own
// would take an offset. So its probe is a dry run, which may miss the cause. That shows when a call
// fails after the probe has passed, or the backend says so. The probe is then blind, and only a real
// write ends the problem, unless the backend was down whenever a call failed.
//
// Time is counted in ticks of a second. A call therefore reads no clock, and the time in which the
// process is frozen does not count.
package watchdog
