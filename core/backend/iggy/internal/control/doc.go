// Package control is the controller of several active gateways. It runs in the gateway that holds the journal. It
// grants leases to the gateways, which are its "members" (package member), assigns partitions to them, and keeps their
// caches of the journal up to date.
//
// Package lease has the rules of those leases. A new controller does not know when its predecessor last granted them,
// so it assumes that every stored member has just got one. The exception is the predecessor itself, whose only lease
// was that of the journal.
//
// # Terms
//
//   - An "incarnation" is the random ID under which a gateway has joined. It is new after a restart or a lost lease.
//   - A member is "eligible" if it may be given partitions. The controller's own member is "promoted".
//   - An "assignment" is the journal's record of which incarnation leads a partition. Its "term" rises with each new
//     leader, and orders the partition's writers (package fence).
//   - An "amendment" is a call of Journal.Amend, which decides on changes from the journal's latest content and stores
//     them, as one atomic step.
//   - A "position" counts this controller's commits, and tells how current a member's cache is.
//
// # Assignments
//
// A partition is "free" when its leader has released it or has been removed. Only a free partition is assigned, with a
// higher term and leader epoch, so it never has two leaders. Every change is decided within an amendment, from what the
// journal shows. So nothing has to be recovered after a commit with an unknown outcome, or after a failover in the
// middle of a move. A controller that has been replaced changes nothing.
//
// An operator may "pin" a partition to a node ID. That only changes which leader the controller plans for, and only
// while that node is eligible. The partition moves there by the same steps as any other.
//
// # Delayed calls
//
// A call can arrive long after its sender has given up on it. Each call names the controller that it is meant for, so
// no other controller accepts it. Calls that change the journal are "ordered": they have a sequence number, and the
// amendment that makes the change refuses it if a later call has been accepted. So once a call has been accepted, the
// member's earlier ones are in the journal or never will be. Of the partitions' keys, a member can change only those of
// its own partitions.
//
// # Caches
//
// A member loads a snapshot from each new controller, and then fetches commits in order. Responses carry a position,
// and the member waits until its cache has reached it. So it reads its own writes, and uses a lease only with a current
// cache. The controller serves a snapshot only while its own lease is confirmed, so a snapshot never takes a cache back
// to an earlier state.
//
// # A journal that loses its end
//
// When Iggy restarts, it may have lost the journal's last records. If the controller is still running, it writes the
// journal again from memory. Otherwise its successor may start from an earlier state than a member has already seen
// (protocol.Progress). The successor refuses such a member, which gives up its lease. A member confirms its lease after
// each new connection to Iggy, so that it finds this out before it uses the restarted server.
//
// # Members
//
// Every gateway is a member, and those other than the controller also stand by for the journal. A member caches
// the journal without offsets, groups and transaction entries.
//
//   - A member reports a topic as missing only after the controller has confirmed that.
//   - A gateway uses Iggy and the journal for a partition only while it leads the partition (fence.Tenure).
//   - The controller does not list a member as a broker at an address that another running member has.
//   - A member gives its lease up if it may have missed a change of the ACLs or users for 10 s, because a denial would
//     be fatal to its clients. A renewal proves that its cache is current. Without a controller, it compares the cache
//     with the journal in Iggy. If there are ACLs or users and every response of Iggy 0.8 takes a second, the members
//     disconnect their clients during a takeover even so.
//
// # Moves
//
// A partition that moves goes through a takeover of its own:
//
//  1. The controller asks the leader to release it. The leader refuses new requests, waits up to a second for
//     the send in flight, and stores its checkpoints. A slower send has an unknown outcome. The leader also
//     waits for any commit, barrier or deletion of segments: Iggy deletes by count, so a late request would
//     take a segment that the next leader needs.
//  2. After that release, or after the leader has been removed, the controller assigns the partition with a
//     higher writer epoch and leader epoch.
//  3. The new leader builds it from the journal, and fences it before clients, retention or compaction use it.
//
// Any producer may have written through another gateway, so the new leader searches the log for each producer's first
// batch, which may be a retry.
//
// # Without a controller
//
// Whatever changes the journal needs a controller: a partition's first use and first write under its leader,
// the recovery of an unanswered send, a transaction in a partition that has had none for a minute,
// DeleteRecords, retention and compaction. After Iggy has restarted, a member uses it only once the controller
// has confirmed its lease with a write.
//
// If the connections between the gateways break, the gateways keep their leases for 7 s if Iggy can show that they
// still run. That takes a single server, and the permission read_servers. Otherwise they survive a break of
// 1 s. A topic can be deleted, and a share group's offsets described or changed, only while the partitions' leaders
// respond.
package control
