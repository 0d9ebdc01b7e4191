// Package lease has the rules that keep two gateways from acting for the same data. Iggy cannot
// reject a write because its sender is out of date, so the rules rest on time and on the order of
// the journal.
//
// # Who does what
//
//   - lease decides. [Lease] says whether its holder may act, [Pace] how long a grace the holder of
//     the journal needs, [Standby] when to claim the journal, and [Monitor] when to remove a member.
//     The last three are state machines: they get events and the time, and do no I/O.
//   - journal stores the claims, renewals and graces. It hosts the Pace and the Standby.
//   - control runs in the holder of the journal. It grants the members' leases, and hosts a Monitor
//     for each member.
//   - member renews a member's lease, and confirms it from the journal if the controller is silent.
//   - fence checks the lease around each request to Iggy, and hides the writes that arrive late.
//
// # Duration and grace
//
// A lease ends for good when its duration has passed since the last grant. The holder acts only
// within the shorter grace after a confirmation, which is any evidence that no successor had begun
// to take over at some moment. Between the two times, requests wait for the next confirmation.
//
// The exception is a member that the journal still lists. It waits for up to another duration, because
// a takeover can be that slow. It acts again only after a grant, or once it holds a journal that lists
// it. Either proves that it has not been removed.
//
// For an iggy.lease_time of L, the journal's lease lasts L and a member's 2L. The grace is L/8, and
// at least half a second. A holder asks for a confirmation three times in each grace.
//
// # Invariants
//
//  1. Nobody acts as the holder of the journal after another gateway's valid claim.
//  2. No member acts after the controller has removed it. Only then do its partitions move.
//  3. A suspicion is never needed for safety. A wrong one costs a takeover, and no data.
//
// A confirmation of the journal's lease is a valid record, and dates from before it was sent. A
// standby counts the owner's silence from after it has read the last record, and claims only after a
// whole grace. The claim names that record, and is void if another came first. So the standby's grace
// begins later than the holder's, and the holder also leaves a tenth for clocks that differ in rate.
//
// A member's confirmation shows that it was not revoked, and dates from before it asked. The
// controller counts a grace from after the revocation is stored, or the whole duration from after the
// last grant. It grants nothing once it has decided to remove the member. A new controller starts both
// counts again, and grants only while its own lease is confirmed.
//
// # Slow storage
//
// A confirmation is one write old when it arrives, and two when the next does. If that exceeds the
// grace, the holder would wait most of the time. It therefore stores a longer grace, up to nine
// tenths of L, and stores the usual one again when writes are fast. The first invariant holds because
// the grace in use never exceeds one that a valid claim can have seen: the holder uses a longer grace
// only once it is stored, and stops using it before it sends a shorter one. Release 0.4.0 reads the
// grace again after each record, so it waits just as long. Members keep their grace, because their
// confirmations need no write.
//
// A long grace at all times would be simpler, but every crash would cost it.
//
// # Suspicion
//
// A gateway that seems dead is replaced after its grace, and a silent one within L. A refused
// connection can come from a proxy that restarts, so it is weak evidence. A standby acts on it only if
// the journal is silent too. The controller asks Iggy whether the member is still connected there.
// Where Iggy cannot tell, the refusals have to last for most of a grace.
//
// # What time cannot cover
//
// An Iggy server that restarts may have lost the end of the journal, with a claim or a grace. See
// [Connected] for the holder's side, and [Truncated] for the standby's. The holder also returns to its
// usual grace when a write fails. If it sees no failure, and its successor has not read the lost records,
// it answers from memory until its grace is over.
package lease
