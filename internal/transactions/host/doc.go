// Package host is the gateway's [transaction.Coordinator]. It runs one state machine for
// each transactional ID on a [Store].
//
// This package is for gateway.Core(), which runs it. Handlers use the interface in package transaction.
//
// A transaction ends in these steps:
//
//  1. The decision to commit or abort is saved, together with the partitions and the
//     pending offsets (those from TxnOffsetCommit).
//  2. A marker is written to each partition.
//  3. For a commit, the pending offsets become the groups' committed offsets.
//  4. The completion is saved. The gateway's own backends do that in the write of step 3, unless a plugin wraps them.
//
// Steps 2 and 3 can be repeated, so a host that loads a decision after a crash simply
// carries it out again. End runs the steps before it returns, so the producer's next
// transaction does not have to back off. If a step after the first fails, End still
// succeeds and the host retries in the background.
//
// Each ID has its own lock, which is held across I/O. The table of all IDs has a
// separate lock, which is never held across I/O.
//
// Without offsets, the write of step 4 waits up to a second, and the producer's next transaction replaces it. A
// failed step is retried every second, and the producer's next request gets CONCURRENT_TRANSACTIONS meanwhile.
// After a crash, a partition may have two markers for one transaction, which consumers ignore.
//
// # Pending offsets
//
// While a transaction holds an offset, consumers that require stable offsets wait. Of two offsets for a
// partition, the one sent last wins. Deleting a group or an offset also deletes the pending ones. The timeout
// counts from the first partition or offset.
//
// The limit on committed offsets applies when the producer sends its offsets. Offsets that were accepted then
// may take the store to twice its limit. Only beyond that does step 3 wait until you delete unused groups.
//
// # Stale offsets
//
// If a restart loses the groups, two consumers may process the same records, and only one of their transactions may
// commit (restart.go has an example). So these rules apply after a restart, unless the group coordinator implements
// coordinator.Persistent and the previous run is known to have saved its groups:
//
//   - A transaction that was open at the restart may still commit, with the offsets that it sent before. Consumers that
//     require stable offsets wait for it. Any further offsets of it are refused, whichever consumer they name, or none.
//   - The membership check refuses offsets that name a consumer with its member ID and generation or epoch from before
//     the restart, even after that consumer has rejoined.
//   - If the producer is older than the restart, and the group had uncommitted records in a partition at the restart,
//     an offset for that partition is refused until the consumer has aborted once, with any producer. Once
//     transactions.max_timeout has passed since the restart, it is refused only if another client has committed or sent
//     an offset for the partition since. Records also count if they arrived, or the transaction began, before a
//     consumer of the group was told that it has lost its membership.
//   - An offset for a partition without such records is refused only if another consumer has evidently processed the
//     same new records, and one of the two may not have noticed the restart.
//   - An offset is refused if the partition has an offset that has been pending since before the restart.
//
// The error is UNKNOWN_MEMBER_ID, or that of the membership check. Clients that send TxnOffsetCommit before
// version 3, such as kafka-python 2.2, get GROUP_AUTHORIZATION_FAILED, because any other error is fatal to
// them.
//
// # After lost writes
//
// A power failure without storage.sync, or a restore, can leave the coordinator and the partitions at different
// points in time. Each repair is logged:
//
//   - A transaction is open in a partition, but not in the coordinator. It is aborted, unless its epoch proves
//     that it was committed. This is checked at startup, and every minute while the gateway runs.
//   - A partition knows a later producer epoch than the coordinator. The transactional ID is removed, as if it
//     had expired. Its next producer gets a new producer ID. This is checked right after startup.
package host
