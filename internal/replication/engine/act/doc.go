// Package act copies records, committed offsets (commits) and settings from one Kafka cluster, the source, to another,
// the target. The target is usually this project's broker, the gateway.
//
// A [Run] alternates between two phases. In one, its workers copy records, with a job for each partition. In the other,
// the review, it takes a snapshot of both sides, copies everything but records, and publishes a verdict, which lists
// the problems and says how recent the copy is. Warnings and errors for the operator are called findings.
//
// There are seven kinds of run. Begin with kind.go, which names them, and review.go, which lists the steps that each takes.
//
// # Copies
//
// A copy is a target topic or partition that a run has begun to fill. A mirror is a copy that keeps the source's offsets,
// and changes only through the gateway's import request. Any other copy is translated: the run produces its records, so
// they get new offsets.
//
// In the end, the operator opens the copies to producers with one of two commands: finish, which copies the last records,
// or promote, which does not need the source. A copy is then finished, and a finished mirror is called promoted. A drill
// is a promotion that the operator has marked as a test, so that the run goes on even if no mirror is left.
//
// # The state
//
// Runs keep their progress, the state, in a topic on the target. They change it by appending entries, some of which set
// a named value, a note. A run takes over by storing a claim, and any earlier run then fails with state.ErrSuperseded.
// A [pair.Pair] holds the clients of both sides, the state, and the StateLog to which entries are appended. A field or
// method named Stored is what the state has about a copy.
//
// # Other terms
//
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
//  3. An application that has read one topic may have written its results to any other. So a mirror gets a commit only
//     once all mirrors have what the source held when that commit was read. One topic that is failing or unknown thus
//     holds back all commits, unless its source has lost records. The same rule delays checkpoints, the records in
//     which an application such as Kafka Connect stores how far it has come.
//  4. A run judges nothing. It adds what it knows to a snapshot, and package assess returns the verdict on that.
//  5. A source that was restored from a backup has outdated access and commits. So before a run with mirrors changes
//     access, or moves back or removes a commit, it checks the source for a lost tail. If it finds one, the change waits
//     until an operator accepts the loss. If a partition cannot be checked, the change waits only for a timeout.
//  6. If the source has lost its first records by accident, the mirror has the only copy. So a mirror repeats a deletion
//     only if the source is known not to have lost those records, or has no way to report such a loss.
package act
