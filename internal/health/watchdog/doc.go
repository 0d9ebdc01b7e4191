// Package watchdog keeps the list of a gateway's problems (see package problem).
//
// It judges by what clients are told: if correct clients keep being told to retry, or are turned
// away, that is a problem. verdict.go has that rule, and package alarm decides what "keep" means.
// There are three sources, and a problem from an earlier one suppresses its symptoms in the later
// ones, so that one cause is one problem:
//
//  1. Conditions that are known without a client (conditions.go): the backend's own reports and its
//     health check, absent gateways, expired certificates, and missing OAuth signing keys.
//  2. Calls of the backend (backend.go). These can be probed (probe.go), so their problems last
//     exactly as long as their causes, whether or not clients keep trying.
//  3. Responses and connections (clients.go). They cover every other layer and limit, including
//     plugins and coordinators. Package cause supplies the error behind a code. A probe would need a
//     client's identity and records, so such a problem ends with a success, or expires. If the
//     backend was slow, it also ends when that has recovered.
//
// A subject is what can fail: an operation, with its partition or listener if it has one (subject.go). The tracker
// keeps an alarm for each subject that is failing (tracker.go). A finding is a condition or a firing alarm, and the
// findings with the same cause are listed as one problem (findings.go).
//
// A request or call that succeeds costs a few atomic operations, unless its subject has an alarm.
//
// Time is counted in ticks of a second. A call therefore reads no clock, and the time in which the
// process is frozen does not count.
//
// A probe stores no record, so a partition whose writes Iggy has failed stays listed until a producer
// succeeds. A Kafka broker reports no problems, so there the command
// cluster health does not see a full disk.
package watchdog
