// Package act copies records, committed offsets (commits) and settings from one Kafka cluster, the source, to another,
// the target. The target is usually this project's broker, the gateway.
//
// A [Run] alternates between two phases. In one, its workers copy records, with a job for each partition. In the other,
// the review, it takes a snapshot of both sides, copies everything but records, and publishes a verdict, which lists
// the problems and says how recent the copy is. Warnings and errors for the operator are called findings. Settings are
// topics, configs and access, and access is ACLs, quotas and users.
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
// or promote, which does not need the source. A copy is then finished, and a finished mirror is called promoted.
//
// # The state
//
// Runs keep their progress, the state, in a topic on the target. They change it by appending entries, some of which set
// a named value, a note. A run takes over by storing a claim, and any earlier run then fails with state.ErrSuperseded.
// A [pair.Pair] holds the clients of both sides, the state, and the StateLog to which entries are appended. A field or
// method named Stored is what the state has about a copy.
//
// # Invariants
//
//  1. Each partition progresses by itself. A run retries one partition or group only briefly, and returns to it later.
//     It waits only for a whole side, for the state topic, and for changes of topics, ACLs and quotas.
//  2. While the workers copy, each job belongs to one of them. Otherwise all jobs belong to the review. Only slow
//     requests about groups overlap with the workers, so the state is shared only in the way that state.Log allows.
//  3. An application that has read one topic may have written its results to any other. So a mirror gets a commit only
//     once all mirrors have what the source held when that commit was read. One topic that is failing or unknown thus
//     holds back all commits. The exception is a topic that the source has deleted, recreated or lost the end of,
//     because its mirror can never catch up. The same rule delays checkpoints, the records in which an application
//     such as Kafka Connect stores how far it has come.
//  4. A run does not judge whether a switch is safe. It adds what it knows to a snapshot, and package assess
//     returns the verdict on that.
//  5. A source that was restored from a backup has outdated access and commits. The sign of that is a lost tail: copied
//     records that the source no longer has. So before a run with mirrors changes access, or moves back or removes a
//     commit, it checks the source for a lost tail. If it finds one, the change waits until an operator accepts the
//     loss. If a partition cannot be checked, a mirroring run waits only for a timeout, and other runs do not wait.
//  6. When the source's log start offset rises, a mirror deletes the same records. But if the source has lost them by
//     accident, the mirror has the only copy. A source that is a gateway lists such a loss among its partitions'
//     problems, so the mirror deletes only if that list is known not to have it. Kafka reports no losses, so its records
//     always count as deleted on purpose.
package act
