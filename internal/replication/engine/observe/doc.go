// Package observe reads the two sides of a migration, the source cluster and the target cluster, and says how certain
// each reading is. It leaves judgments to package assess, and changes to package act. Its only write is to the state: when a
// run finds that the target has promoted a mirror, it stores that.
//
// A run is a process that copies topics and groups from the source to the target. Its scope says which ones are selected,
// and it stores its progress, the state, in a topic on the target. Runs, and commands such as status, call
// [Observer.Snapshot] to learn what both sides and the state have. They then add the groups to the snapshot, compare
// records with a [Comparer], and compare settings such as configs and ACLs, each of which is an [Item].
//
// # Terms
//
//   - A copy is a target topic or partition that the state lists as copied. Its field or method Stored returns what
//     the state has about it. Its position is the next source offset to copy.
//   - A mirror is a copy that keeps the source's offsets (SameOffsets). Any other copy has translated offsets.
//   - A copy is finished once it is open to producers. A finished mirror is called promoted.
//   - A replica is a run inside the target's gateway (InGateway). It also changes and removes settings as the source does.
//   - A partition's bounds are its log start offset, last stable offset, log end offset and leader epoch.
//   - A stop cause is why nothing more can be copied to a partition, such as that the source has lost copied records.
//     It has the type error, but is the result of a check that has succeeded.
//
// # Invariants
//
//  1. Every [Fact] is present, absent or unknown. A refusal, a timeout and an omission from a list are unknown.
//  2. Absence needs proof. A list omits what the client may not describe, so a topic or group that is expected but
//     omitted is asked for by name.
//  3. A failure that concerns one topic, partition, group or broker makes only the facts unknown that depend on it.
//     An error is fatal, and ends the operation, only if a whole side or the state is unavailable. An error that
//     wraps cluster.ErrAgain is temporary.
//  4. A snapshot reads the target's bounds first, then the state, and then the source's bounds. So the state accounts
//     for every record that a run has written within the target's bounds. And a copy's position can be beyond the
//     source's log end offset only if the source has lost records.
package observe
