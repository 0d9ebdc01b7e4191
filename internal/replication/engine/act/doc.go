// Package act copies records and commits, and keeps the target's topics and settings up to date.
//
// A [Run] alternates between two phases. In one, the workers copy records. In the other, which is called a review,
// it takes a snapshot of both sides, does everything else, and publishes a verdict. Each part owns its state:
//
//   - [partition] is the copy of one partition, as a pure state machine. Begin there: it defines the terms.
//   - [copier] has the workers, which do the I/O of those machines.
//   - [keys] compares the keys of a partition that may have missed a tombstone.
//   - [audit] compares the records of mirrors in the background.
//   - [commits] copies the groups' offsets.
//   - [tailguard] holds back the changes that may come from a restored backup.
//
// This package has the order of a review (run.go), and the parts that deal with topics, settings and access.
//
// # Terms
//
// Package observe defines the terms for both sides, such as copy, promoted and lost tail. This package adds these:
//
//	job        a partition's state machine, together with what a worker needs to drive it
//	following  a run that goes on until it is stopped; any other ends once it has caught up
//	replica    a following run that keeps offsets; inside the target gateway, it also copies users and removals
//	access     ACLs, quotas and users
//
// # Invariants
//
// These hold beside those of packages partition and state:
//
//  1. Each partition progresses by itself. A run retries one partition or group only briefly, and
//     returns to it in the next round. It waits only for a whole side, for the state topic, and for
//     changes of topics, ACLs and quotas.
//  2. A partition's machine belongs to one worker while they copy, and otherwise to the review. Only slow requests
//     about groups overlap with the workers. So the state is shared only in the way that state.Log allows.
//  3. A mirror gets a commit only once all mirrors have what the source held when it was read. A
//     topic that is failing or unknown therefore holds back all commits, unless its source has lost
//     records. The same holds for the records of topics with an application's positions.
//  4. A run judges nothing. It adds what it knows to a snapshot, and publishes the verdict on that.
//  5. Access changes, and a commit moves back or is removed, only if the source has lost no tail
//     by the time it was read, or an operator has accepted that.
//  6. A mirror deletes records only if its source is known not to have lost them, or keeps no list
//     of problems that could tell (observe/starts.go).
package act
