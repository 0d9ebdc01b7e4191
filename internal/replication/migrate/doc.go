// Package migrate copies topics, records, committed offsets, ACLs and quotas from one Kafka
// cluster to another. It is an ordinary client of both, and never writes to the source.
//
// This package has the operations. They run the copy of package engine, as a replica does, and add these steps:
//
//   - [cutover] has the steps that cannot be undone.
//   - [salvage] finds the records that a promoted replica never got.
//   - [plan], [verify] and [Migration.Status] present the engine's verdict.
//
// # Selection
//
// A [Selection] names the topics and groups that a migration covers. Later commands default to the selection
// with which the migration has run.
//
// # Planning
//
// The command plan estimates sizes from 16 samples of each topic. Unless it has --scan, it looks for oversized
// records only in the topics whose size limit exceeds the target's.
//
// # What is copied
//
//   - Configs: A target topic gets the source's overrides, and the source's defaults where the target's differ.
//     engine/assess/brokerconfigs.go lists the defaults and limits that plan, finish and a replica compare.
//   - ACLs: One is left out if its literal name is that of an unselected topic or group. DENY ACLs are copied
//     first, and if one is refused, no ALLOW is added.
//   - Quotas: Those that may throttle the migration, such as defaults, are set once every topic is promoted.
//   - Offsets: To copy a group's offsets again, delete the group on the target.
//
// # Retention and verification
//
// A mirror deletes what the source has deleted, except what a target group has yet to read. On Iggy,
// retention.ms counts from the copy.
//
// The two sides can thus hold different sets of records without a fault. The command verify fails only on
// DIFFERENT records. It also counts those that retention or compaction has removed on the source (REMOVED) or
// on the target (SOURCE ONLY), and those written after finish (NEWER).
//
// # Offsets of Apache's gateway
//
// offsets export --from-apache reads the Iggy consumer groups named kafka.cg.GROUP, and copies their offsets
// unchanged. If one cannot be read, it writes nothing. offsets import drops the leader epoch of an offset that
// the log has in a later epoch, as it does when the records were copied from another store.
package migrate
