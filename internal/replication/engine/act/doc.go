// Package act copies records and commits, and keeps the target's topics and settings up to date.
//
// A [Run] copies from one Kafka cluster, the source, to another, the target. The migrate command and a replica start
// one through [Copy]. The run alternates between two phases. In the first, the workers copy records. In the second,
// which is called a review, the run takes a snapshot of both sides, does everything else, and publishes a verdict.
// Its parts are these:
//
//   - [partition] is the copy of one partition, as a pure state machine.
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
//	state      what runs have stored in the state topic on the target; an entry is one record of that topic
//	note       a named value in the state, of one topic or, under the topic "", of the whole copy
//	claim      the entry with which a run takes over; any earlier run then fails with state.ErrSuperseded
//	snapshot   what package observe has read from both sides, as facts
//	fact       a value that is present, absent, or unknown, as after a failed request
//	scope      the topics and groups that the operator has selected for copying
//	verdict    what package assess concludes from a snapshot: the problems, and how recent the copy is
//	finding    a warning or an error for the operator; its subject is the topic, group or setting that it concerns
//	copy       a target topic or partition that the state lists as copied from the source
//	copyable   a topic that is known on both sides, and needs no operator first, as it would after being recreated
//	mirror     a copy that keeps the source's offsets, and changes only through the gateway's import request
//	translated any other copy: the run produces its records, so they get new offsets
//	finished   a copy that the command finish has opened to producers; a finished mirror is called promoted
//	commit     a group's committed offset, which kadm calls At; it is -1 if there is none
//	lost tail  copied records that the source no longer has, after an unclean leader election or a restore
//	checkpoint a record in which an application, such as Kafka Connect, stores how far it has come
//	job        a partition's state machine, together with what a worker needs to drive it
//	following  a run that goes on until it is stopped; any other ends once it has caught up
//	replica    a following run that keeps offsets; it is standalone if it runs as the migrate command
//	in-gateway a replica that runs inside the target gateway instead; it also copies users and removals
//	access     ACLs, quotas and users
//	interval   Options.Interval, the unit of a run's timers
//
// # Invariants
//
// These hold beside those of packages partition and state:
//
//  1. Each partition progresses by itself. A run retries one partition or group only briefly, and
//     returns to it in the next round. It waits only for a whole side, for the state topic, and for
//     changes of topics, ACLs and quotas.
//  2. While the workers copy, each job belongs to one of them. Otherwise all jobs belong to the review. Only slow
//     requests about groups overlap with the workers, so the state is shared only in the way that state.Log allows.
//  3. A mirror gets a commit only once all mirrors have what the source held when that commit was read. A topic that is
//     failing or unknown therefore holds back all commits, unless its source has lost records. The same holds for the
//     records of topics with an application's checkpoints.
//  4. A run judges nothing. It adds what it knows to a snapshot, and publishes the verdict on that.
//  5. A run changes access, moves a commit back or removes one only if the source had lost no tail
//     when the change was read, or if an operator has accepted the loss.
//  6. A mirror deletes records only if its source is known not to have lost them, or keeps no list
//     of problems that could tell (observe/starts.go).
package act
