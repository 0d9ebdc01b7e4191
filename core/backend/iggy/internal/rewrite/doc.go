// Package rewrite decides how compaction frees disk space on Iggy. It does no I/O: package cleaner
// gathers the [Facts] of a partition, and carries out the [Step] that [Next] returns.
//
// Iggy cannot change a log. It can only delete a log's oldest segments, or a whole topic. A compaction
// pass therefore only hides records from consumers, and frees no space. To free it, a rewrite copies the
// visible records below some offset into a new Iggy topic. The log's segments below that offset can then
// be deleted. These terms are used:
//
//   - The base ([Base]) is that copy: an immutable Iggy topic with one partition, whose sends are synced.
//     Later passes hide its records as they do those of the log, and the next rewrite replaces it.
//   - The cut is the offset at which the copy ends. Readers use the base below it, and the log from it on.
//   - A segment is sealed once it is full and Iggy has begun the next one. Only sealed segments can be deleted.
//   - Filler is messages that take space but no Kafka offset. Only the batch format has them.
//   - To commit a base is to store its name in the journal.
//
// # Invariants
//
//  1. A rewrite changes no record, offset, timestamp, leader epoch or bound that clients see.
//  2. No offset is missing between the base and the log's first segment ([Base.Reaches]). Otherwise
//     requests for the partition fail, and nothing is deleted.
//  3. Nothing is deleted before its replacement is synced, read back and committed.
//  4. The cut is the end of a pass, or of the batch in which it ended. So no transaction is open below
//     it, and the base holds every record that has superseded a removed one.
//
// # Steps
//
//  1. [Roll] the active segment, but only when max.compaction.lag.ms has passed. Iggy never deletes the
//     active segment, so the writer sends filler until Iggy seals it.
//  2. [Measure] the log: note the number of sealed segments, and the log end offset. Iggy does not report
//     where a segment ends, but none of those segments can hold a later offset.
//  3. Run a [Pass], or several, until the log is compacted up to the measured end. While
//     min.compaction.lag.ms or an open transaction forbids that, [Hold] the measurement and wait.
//  4. [Copy] the visible records, read them back, and compare their number with the pass's count. One
//     change of the journal then commits the base, and drops the hidden offsets below its cut.
//  5. [Delete] the measured segments.
//  6. [Collect] the bases that the new one replaces.
//
// # Faults
//
// If the leader crashes before the commit of step 4, the next leader collects the unfinished base. If it
// crashes after the commit, the next leader measures the log again, and deletes the segments.
//
// A measurement that has to wait in step 3 is stored in the journal. Otherwise each new leader would
// measure a later end, and with frequent restarts the wait for min.compaction.lag.ms would never finish.
//
// Iggy can stop before it has removed the files of a deleted base. So the driver empties a base first, and
// clears the directory of every new one.
//
// A former leader may still be running. It cannot commit a base, and readers ignore its filler. It cannot
// delete its successor's base either, because it deletes only bases that it has listed while it led, and
// no name is used twice. If its request to delete segments arrives late, Iggy stops at the consumer
// offset that package reclaim stores.
//
// After a power failure, the journal can lack a commit although steps 5 and 6 have happened. There are
// three signs of that: the base that the journal names is missing, invariant 2 fails, or the log ends
// below the cut of a later base. Before its first append, the leader then adopts the later base, which
// is possible because a base contains its own description. For that reason a complete base is kept until
// another one replaces it ([Base.Replaces]), even if the journal does not name it.
//
// A power failure can also truncate the log to below the cut. If that loss is accepted, new records get
// offsets from the cut on. In the record format, an offset is a message's position in Iggy, so the log
// is padded with abort markers up to the cut. If padding is not possible, the cut moves down instead.
//
// # Why not copy to the end of the same log?
//
// That would need no second topic. But Iggy syncs either all sends to a topic or none, so in a topic
// without fsync it would unlink the originals while the copy is only in memory. The copies would also
// lie in the way of producers, of searches, and of the recovery of producer state.
//
// # Sizes and pace
//
// A copy is due in three cases:
//
//   - It would free at least as many bytes as it writes, and at least a segment.
//   - The list of hidden offsets takes half of its memory limit.
//   - max.compaction.lag.ms has passed, and some record is hidden.
//
// The copy's reads and writes, and filler, count against iggy.compaction.rate_bytes. Fetches from a base
// poll pages of 128 KiB, and bypass the cache.
//
// The cleaner also applies the retention of a rewritten topic, in each of its rounds. retention.bytes counts
// the records that a pass has kept and all later ones, and may keep a quarter of the limit more.
//
// A base's segment size is chosen between 8 and 128 MiB, so that it has about 4 segments. If the estimate
// was too low and a copy reaches 16 segments, it is begun again with the largest size.
// Package diskguard checks the free disk space before a copy, and at least every second or 64 MiB during it.
//
// # The stream of bases
//
// Each rewritten topic has its own stream for bases, which holds at most 4,096: one for each partition, and the
// copies in progress. The stream follows the topic through renames, and is deleted with it. It survives a purge
// of the topic, and the discarding of the topic's kept state.
//
// Permissions on the topic do not extend to that stream. But Iggy reuses the IDs of deleted streams, and whoever
// had permissions on the deleted stream gets them on the new one. If the gateway may read Iggy's users
// (read_users), it avoids such an ID by occupying it with an empty stream named kafka-gateway-unused-ID.
//
// Only topics accept-loss gives up a missing or damaged base; iggy.accept_truncation never does.
package rewrite
