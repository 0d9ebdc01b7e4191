// Package act copies records, committed offsets (commits) and settings from one Kafka cluster, the source, to another,
// the target. The target is usually this project's broker, the gateway.
//
// A [Run] alternates between two phases. In one, its workers copy records, with a job for each partition. In the other,
// the review, it takes a snapshot of both sides, copies everything but records, and publishes a verdict, which lists
// the problems and says how recent the copy is. Warnings and errors for the operator are called findings.
//
// A run ends once it has caught up, unless it is following the source. The operator then opens the target to producers
// with one of two commands: finish, which copies the last records, or promote, which does not need the source.
// A drill is a promotion that the operator has marked as a test, so that the run goes on even if no mirror is left.
//
// Runs keep their progress, the state, in a topic on the target. They change it by appending entries, some of which set
// a named value, a note. A run takes over by storing a claim, and any earlier run then fails with state.ErrSuperseded.
// A [pair.Pair] holds the clients of both sides, the state, and the StateLog to which entries are appended.
//
// # Terms
//
//   - A copy is a target topic or partition that the state lists as copied. Stored is what the state has about it.
//   - A mirror is a copy that keeps the source's offsets, and changes only through the gateway's import request. Any
//     other copy is translated: the run produces its records, so they get new offsets.
//   - A copy is finished once it is open to producers. A finished mirror is called promoted.
//   - A mirroring run follows the source, and its copies are mirrors, as with "migrate run --offsets same --follow".
//   - A replica is a mirroring run inside the target's gateway (InGateway). It also copies users and removals.
//   - A job's aim is the source offset at which it has caught up.
//   - Settings are topics, configs and access. Access is ACLs, quotas and users.
//   - A fact is a value in a snapshot. It is present, absent, or unknown, as after a failed request.
//   - A lost tail is copied records that the source no longer has, for example because it was restored from a backup.
//
// # Invariants
//
//  1. Each partition progresses by itself. A run retries one partition or group only briefly, and returns to it later.
//     It waits only for a whole side, for the state topic, and for changes of topics, ACLs and quotas.
//  2. While the workers copy, each job belongs to one of them. Otherwise all jobs belong to the review. Only slow
//     requests about groups overlap with the workers, so the state is shared only in the way that state.Log allows.
//  3. A mirror gets a commit only once all mirrors have what the source held when that commit was read. So a topic that
//     is failing or unknown holds back all commits, unless its source has lost records. The same rule delays
//     checkpoints, the records in which an application such as Kafka Connect stores how far it has come.
//  4. A run judges nothing. It adds what it knows to a snapshot, and package assess returns the verdict on that.
//  5. A run changes access, moves a commit back or removes one only if the source had lost no tail when the change was
//     read, or if an operator has accepted the loss. If a partition cannot be checked, the change is made after a timeout.
//  6. A mirror deletes records only if its source is known not to have lost them, or has no way to report such a loss.
package act
