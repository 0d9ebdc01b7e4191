// Package engine copies a source cluster to a target cluster. Both the migrate command and a replica run it. A run is
// one process that copies, and the state is its progress, which it stores in a topic on the target.
//
// The package has no code of its own. The packages below it divide the work, and each states its invariants:
//
//   - observe reads both sides. Each fact is present, absent or unknown.
//   - assess turns the facts and the state into one verdict, in a pure function.
//   - act copies, each partition by itself, and changes topics and access through package provision.
//   - monitor presents the verdict as metrics and a readiness probe.
//   - pair holds the clients of package cluster and the stored state of package state.
//
// Nothing but the verdict calls anything safe or healthy.
//
// To report a new problem, add its fact to observe, and its judgment and a scenario to assess. Then run this
// command, and review the diff:
//
//	go test ./internal/replication/engine/assess -rewrite
//
// # Comparison
//
// Topics, configs, commits, ACLs, quotas and users are each an Item (observe/compare.go). They are read on both sides
// and paired, and one function, reconcileItems (assess/items.go), repairs or reports every pair that differs. For a
// new kind of state, implement Item, describe its kind in assess/kinds.go, and add it to the simulator's oracle.
// Records are compared in the background (act/internal/audit): by offset, or by key where either side may have
// compacted them. The state remembers those offsets after cleanup.policy has changed.
//
// The state lists the items that a run has copied, and so owns. It is used only to decide which of the target's items
// may be overwritten or removed. Before a run changes an item, it stores the item's key and a hash of its value.
// assess.Reconcile returns the changes that are safe in any order. The run makes them and compares again, until no
// change is left or none succeeds.
//
// A new DENY WRITE of a topic is the exception: it waits for the operator (observe/undecided.go). Mirrors refuse
// producers meanwhile.
//
// A source that was restored from a backup has outdated access (ACLs, quotas and users) and outdated commits. So before
// a run changes access, or moves a commit back, it checks that the source still has the last copied records, its tail.
// If a partition cannot be checked, such changes wait for the next comparison. If the tail is lost, the partition stops,
// and they wait until the operator runs accept. The wait also ends without accept, once the stopped topics have been
// deleted and no such change is left to make. A restore that has lost no copied record goes unnoticed.
//
// The replica never allows what both its old state and the source deny: it takes permissions away first, then
// changes passwords, and then grants permissions. A removed entry counts as a copy for five more minutes,
// because a power failure could bring it back.
//
// # Speed and memory
//
// A run has a fixed number of workers. Each has one fetch and one request to the target in flight, so the run's memory
// does not depend on the size of the topics.
//
// A broker that lets a request time out is skipped until it responds to a probe, so that it delays the partitions of
// other brokers only once. Commits are sent over several connections. If they are slow all the same, the workers of a
// mirroring run (see package act) copy records meanwhile.
//
// # A source that loses records
//
// A run makes two checks for a truncation of the source. The leader epoch that it has read must not end before the next
// offset to copy, and the source must still have the last copied records. Otherwise the partition stops permanently.
// The state has no epochs, so a new run and the status command can make only the second check. If compaction has
// removed those records, they compare keys instead. If retention has, the loss goes unnoticed.
//
// # With the source's offsets
//
// Batches are imported without being decompressed. The state needs no entry for a batch, and snapshots keep its topic
// short. Configs, ACLs and quotas are compared periodically.
//
// A promotion opens a topic to producers, and makes the target refuse a run's late requests about that topic. A share
// group's configs belong to no topic, so a late change of those can still take effect. It adds only the configs that the
// target lacked, and no later run adds any once the group's topics are promoted.
//
// # With translated offsets
//
// Until finish, a topic has cleanup.policy=delete, no retention and no bounds on timestamps, so that it takes and keeps
// every record.
//
// A run that is killed cannot know whether its last batch has arrived. So it stores each batch's hash before it sends
// the batch, and a new run compares the last records of each target partition with those hashes. If the target loses
// records, or forgets the producer just before a late batch arrives, the partition stops.
//
// The state topic therefore grows by about 130 bytes for each batch, and by 3 bytes for each gap in the offsets. A batch
// has up to act.MaxBatchBytes, or five seconds' worth of the smallest consumer quota.
package engine
