// Package durable is the [coordinator.Coordinator] whose groups outlive their
// members and the process, as in a Kafka 4.4 broker. Package host runs the groups,
// made persistent by the option [host.WithPersistence], and a [coordinator.Ledger] (the
// metadata store) stores them.
//
//   - A group without members is Empty, with its protocol type, for as long as it
//     has committed offsets. A commit by a client that is not a member also
//     creates a group.
//   - Sessions and rebalances time out even if no request arrives.
//   - All members of a Stable group, static or not, remain members after a
//     restart, in the same generation and with a new session, so running
//     consumers continue without a rebalance. Generations never decrease while the group is in memory.
//   - Offsets expire (KIP-211), and an empty group without offsets is deleted.
//   - Near groups.max_groups or groups.memory_budget, the longest-unused groups without members leave
//     memory. They keep their offsets, but are neither listed nor described until they are used again.
//   - When offsets have nearly filled the limit of the gateway's own store, the longest-unused groups lose
//     them early, but none that was used in the last week.
//   - Client ids and hosts are retained unless the configuration says otherwise.
//
// This package is for programs that list their modules themselves, and for coordinators that build on this one.
//
// # Loading
//
// [Coordinator.Start] loads all groups, and keeps retrying while the metadata
// store is unreachable. Until the groups are loaded, requests get
// COORDINATOR_LOAD_IN_PROGRESS. Describe and List cannot return that code, so they wait.
//
// # Guarantees
//
//   - No client learns of a generation before it is stored. A crash at any moment therefore never causes a
//     generation number to be reused with different members.
//   - If a save fails, the waiting requests get COORDINATOR_NOT_AVAILABLE and a rebalance starts.
//   - Saves of one group are sequential. A state that is superseded before its save begins is skipped.
//   - A classic rebalance takes two saves: one when the generation starts, and one when it has its assignments.
//   - No member of a consumer, share or streams group learns of an epoch or assignment before it is stored. A
//     heartbeat that changes nothing neither saves nor waits. When many members change at once they share
//     saves, which are paced to about 4 MB/s per group.
//   - If such a group's save fails, the waiting heartbeats get COORDINATOR_NOT_AVAILABLE and the save is
//     retried. The members keep their partitions.
//   - Remove returns NONE only after the saved state is permanently deleted. The caller must delete the group's
//     offsets.
//   - While groups are loading, classic heartbeats get NONE, as in Kafka.
//   - If a group's saved state is corrupt, the error is logged and its members must rejoin. Its offsets are
//     kept.
//   - The saved state is versioned. group/snapshot.go, consumer/snapshot.go and internal/machine/snapshot.go
//     describe the formats.
//
// # Differences from Kafka
//
//   - A commit with a generation to an unknown group gets UNKNOWN_MEMBER_ID from v9, which makes a
//     member of a consumer group rejoin. Kafka returns GROUP_ID_NOT_FOUND.
//   - Offsets committed after the last member left, by a reset or under the memory coordinator, are kept for
//     the full retention time from their commit. Kafka expires them with the group's other offsets.
//   - A generation is also stored when it starts, while Kafka stores it only after the leader's SyncGroup.
//     Members that were waiting for their assignments during a crash receive them after the restart. In Kafka
//     they rejoin.
//   - An empty share group is deleted if it has no offsets. With offsets, it leaves the coordinator after
//     groups.offsets_retention, and is still listed. Kafka keeps every share group.
//   - A group whose first join never completed leaves nothing behind. Kafka keeps an Empty group until its next
//     cleanup.
//   - If saving a static member's new ID fails, the member's retry may cause a rebalance. Kafka restores the
//     old ID.
package durable
