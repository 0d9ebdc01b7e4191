// Package logstart owns the start of a partition's log in Iggy: where it is, how far the gateway lets it
// move, and whether it has moved too far. It does no I/O, takes no lock and reads no clock. Its three values
// change only through their methods:
//
//	[Seen]   where the log starts, and for how long that can be trusted   package bounds holds it
//	[Pin]    whether a request to delete segments may be sent             package reclaim sends it
//	[Audit]  whether Iggy was allowed to delete what it lacks             package partition reports a loss
//
// # How Iggy deletes
//
// A request names a number of segments, which the server counts from whichever is first when the request
// arrives. It remembers the highest position that any request has reached, and deletes up to there in the
// background. So a request that arrives after another one reaches too far, and for good. But the server never
// deletes a segment that ends after a stored consumer offset. The gateway's own offset, the pin, is therefore
// a second limit. Pin.Keep is the position of the first message that it protects.
//
// In a cluster, deletions travel in the metadata log, and pins in the partition's log. Each node applies a
// deletion against the pin that it has at that moment. A node that returns after an absence can catch up with
// the metadata first. An earlier pin then only makes it keep more. Without any pin, it deletes as far as the
// requests have reached, and consumers miss those records once that node leads.
//
// # How the audit judges
//
// A position counts Iggy's messages, and an offset Kafka's records, of which one message can hold many. Whenever
// the start has moved, [Audit.Judge] looks for an explanation: the gateway has given the records up, the log had
// reached its size limit, or the records may have expired. [Audit.AccountFor] then accounts for the new start.
//
// A deleted record no longer shows its age, so AccountFor also notes a few offsets with their times, the witnesses.
// If a topic keeps records for eight hours, and offset 500 was appended an hour ago, then a start at 400 counts as
// retention, and a start at 600 is a loss.
//
// # Invariants
//
//  1. A request's count covers only segments that may go, counted from the start that a poll has just shown. It does not
//     rely on the pin, because a power failure can empty the pin's file. So records are lost only if a request was late
//     and a pin is lost too.
//  2. No message before Pin.Keep is needed. A new pin is stored first in the journal and then on the server, and only
//     then is the request sent.
//  3. The pin is never removed, because the server would then execute a late request in full. Only an accepted loss
//     lowers it.
//  4. A cluster gets no request until every node has shown a pin that is not above Pin.Keep.
//  5. A cluster gets no request while an earlier one may still arrive, whichever gateway has sent that.
//  6. The audit accounts for a missing record only if its deletion may have been allowed, or its loss is stored.
//  7. If retention only may have deleted records, their absence is not stored as the new log start offset. They may
//     be lost instead, and must be served again when their node returns. A single server 0.10 is the exception: its
//     repair brings deleted segments back, so there the start moves back only while a loss is reported.
//
// Asking for the current pin on every node would be simpler than invariant 4, but no disk space would then be
// freed while any node is down.
package logstart
