// Package control is the controller of several active gateways. It runs in the gateway that owns
// the journal, grants leases to the members (package member), assigns partitions to them, and
// keeps their caches of the journal up to date.
//
// Package lease has the rules of those leases. A new controller assumes that every stored member has
// just got one, except for its predecessor, whose only lease was that of the journal.
//
// # Assignments
//
// A partition is free when its leader has released it or has been removed. Only a free partition
// is assigned, with a higher term and leader epoch, so it never has two leaders. Every change is
// decided within Journal.Amend, from what the journal shows. A commit with an unknown outcome or a
// failover in the middle of a move thus needs no recovery, and a deposed controller changes nothing.
//
// An operator may pin a partition to a node ID. That only changes the plan, and only while the node
// takes partitions, so a pinned partition moves like any other.
//
// # Delayed calls
//
// A call names the journal's holder, so only one controller accepts it. Calls that change the
// journal have a sequence number, which is checked within the same Amend. Once a call has been
// accepted, the member's earlier ones are in the journal or never will be. A member can change
// only the keys of its own partitions.
//
// # Caches
//
// A member loads a snapshot from each new controller, and then fetches commits in order. Responses
// carry a position, which the member awaits: it reads its own writes, and uses a lease only with a
// current cache. A snapshot is served only within the journal's lease, so no cache goes back.
//
// # A journal that loses its end
//
// A controller that survives the restart of Iggy writes the journal again from memory. Otherwise
// its successor may start from an earlier state. A member that has seen more (protocol.Progress) than
// the successor inherited is refused, and gives up its lease. To find out before it uses the
// restarted server, a member confirms its lease after each new connection.
//
// # Members
//
// Every gateway is a member, and those other than the controller also stand by for the journal. A member caches
// the journal without offsets, groups and transaction entries.
//
//   - A topic is missing only after the controller has confirmed that.
//   - A leader reaches Iggy and the journal for a partition only within its tenure.
//   - The controller does not announce a member at an address of a running one.
//   - A member gives its lease up if it may have missed a change of the ACLs or users for 10 s, because a
//     denial would be fatal to its clients. A renewal proves that its cache is current, and without a
//     controller so does the journal in Iggy.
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
//     Any producer may have written through another gateway, so each one's first batch is searched for in the
//     log.
//
// # Without a controller
//
// Whatever changes the journal needs a controller: a partition's first use and first write under its leader,
// the recovery of an unanswered send, a transaction in a partition that has had none for a minute,
// DeleteRecords, retention and compaction. After Iggy has restarted, a member uses it only once the controller
// has confirmed its lease with a write.
//
// With read_servers on a single server before 0.10, the gateways survive a break of 7 s in the connections
// between them, and otherwise one of 1 s. A topic can be deleted, and a share group's offsets described or
// changed, only while the partitions' leaders respond.
package control
