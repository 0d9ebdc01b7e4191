// Package lease has the rules that keep two gateways from serving the same data at the same time. Iggy accepts a write
// from any gateway, even from one that has been replaced. So the rules rest on time, and on the order of the records in
// the journal, the log of the deployment's metadata.
//
// There are two kinds of lease:
//
//   - The journal's lease makes a gateway the journal's "holder" or "owner". A standby takes it over by appending a
//     "claim" to the journal.
//   - With several active gateways, the holder of the journal is the controller, and each gateway is a "member". The
//     controller grants the other members leases of their own, which let them lead partitions.
//
// # Who does what
//
//   - lease makes the decisions. [Lease] says whether its holder may act, [Pace] how long a grace the holder of the
//     journal needs, [Standby] when to claim the journal, and [Monitor] when to remove a member. The last three are
//     state machines: their "host" passes them events and the time, and does all I/O.
//   - journal stores the claims, renewals and graces. It hosts the Pace and the Standby.
//   - control runs in the holder of the journal. It grants the members' leases, and hosts a Monitor
//     for each member.
//   - member renews a member's lease, and confirms it from the journal if the controller is silent.
//   - fence checks the lease around each request to Iggy, and hides the writes that arrive late.
//
// # Duration and grace
//
// A "grant" starts or renews a lease. The lease ends for good when its "duration" has passed since the last grant.
//
// A "confirmation" is any evidence that, at some moment, no other gateway had begun to take over. The holder acts only
// for a short time after that moment, the "grace". If the grace is over but the duration is not, requests wait for the
// next confirmation. So a successor has to wait only for the grace, while a holder that is briefly delayed keeps its
// lease.
//
// There are two exceptions to the duration. First, the change to a new controller can take longer than a member's lease. So a
// member that the journal still lists waits for up to another duration before it gives up. It acts again only after a
// grant, or once it holds the journal itself and is listed there. Either proves that it has not been removed.
//
// Second, an [Election] in a cluster of Iggy stops all writes to the journal, and so all grants. Nobody can take over
// meanwhile either. So a gateway that still reaches a quorum of the nodes waits for the election to end. It does not
// act until it has a new grant. For the holder of the journal that is a valid write, which proves that no claim has
// come first.
//
// For an iggy.lease_time of L, the journal's lease lasts L and a member's 2L. The grace is L/8, and at least half a
// second. With the default of 10 s, these are 10 s, 20 s and 1.25 s. A holder asks for a confirmation three times in
// each grace.
//
// # Invariants
//
//  1. Nobody acts as the holder of the journal after another gateway's valid claim.
//  2. No member acts after the controller has removed it. Only then do its partitions move.
//  3. Safety never depends on guessing rightly that a gateway has failed. A wrong guess costs a takeover, and no data.
//
// The first invariant holds because a standby's grace begins later than the holder's. Each valid record that the holder
// appends is a confirmation, and the holder counts its grace from before it sent the record. A standby counts from
// after it has read that record, and claims only after a whole grace without another. The claim names the last record
// read, and is void if another record came first. The holder also leaves a tenth of its grace unused, for clocks that
// differ in rate.
//
// The second holds in the same way. A member's confirmation shows that the controller had not revoked it, and the
// member counts its grace from before it asked. The controller removes a member one grace after it has stored the
// revocation, or a whole duration after the last grant. It grants nothing once it has decided to remove the member. A
// new controller starts both counts again, and grants only while its own lease is confirmed.
//
// # Slow storage
//
// If a write takes 1 s, a confirmation is 1 s old when it arrives, and 2 s old when the next one arrives. With a grace
// of 1.25 s, the holder would spend most of its time waiting. It therefore stores a longer grace in the journal, up to
// nine tenths of L, and stores the usual one again when writes are fast.
//
// The first invariant still holds, because the holder never uses a longer grace than a standby with a valid claim can
// have read. It begins to use a longer grace only once that is stored, and stops before it sends a shorter one.
// Members keep the usual grace, because their confirmations need no write.
//
// A long grace at all times would be simpler, but every crash would cost it.
//
// # Suspicion
//
// A gateway that seems to have crashed is replaced after its grace. One that is merely silent is replaced within L; for
// a member, that holds only if L is at least 2.5 s.
//
// A refused connection is weak evidence of a crash, because it can come from a proxy that restarts. A standby acts on
// it only if the holder has also stopped writing to the journal. The controller asks Iggy whether the member is still
// connected there. If Iggy cannot tell, the refusals have to last for most of a grace.
//
// While the journal takes no writes, silence proves nothing and is not counted. But a gateway that runs still answers
// calls. So if a machine with a gateway and an Iggy node is lost, the others suspect that gateway already during the
// election. Once it has answered no call for [SuspectAfter], one grace of silence after the election is enough.
//
// # What time cannot cover
//
// An Iggy server that restarts may have lost the end of the journal, including a claim or a longer grace. See
// [Connected] for what the holder does about that, and [Truncated] for what a standby does. The holder also returns to
// its usual grace when a write fails. One gap remains: if the holder sees no failure, and its successor has not read
// the lost records, the holder answers from memory until its grace is over.
package lease
