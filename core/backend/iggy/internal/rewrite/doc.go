// Package rewrite decides how compaction frees disk space on Iggy. It does no I/O: package cleaner
// gathers the [Facts] of a partition, and carries out the [Step] that [Next] returns.
//
// Iggy cannot change a log. It can only delete a log's oldest segments, or a whole topic. A pass of
// the cleaner therefore only hides records. A rewrite then copies what consumers see below an offset,
// the cut, into a [Base]: an immutable Iggy topic with one partition, whose sends are synced. Readers
// use the base below the cut and the log from there on, so the log's earlier segments can go. Later
// passes hide records of the base as they do those of the log, and the next base replaces it.
//
// # Invariants
//
//  1. A rewrite changes no record, offset, timestamp, leader epoch or bound that clients see.
//  2. The base reaches the log's first offset ([Base.Reaches]). Otherwise the partition is refused, and
//     nothing is deleted.
//  3. Nothing is deleted before its replacement is synced, read back and committed.
//  4. The cut is the end of a pass, or of the batch in which it ended. So no transaction is open below
//     it, and the base holds every record that has superseded a removed one.
//
// # Steps
//
//  1. [Roll], only when max.compaction.lag.ms has passed. Iggy never deletes the active segment, so
//     the writer fills it with messages that take no offset.
//  2. [Measure] the log. Iggy does not tell where segments end, but those that are sealed now end
//     before the log does.
//  3. [Pass] until the log is compacted up to that end. While min.compaction.lag.ms or an open
//     transaction forbids that, [Hold] the measurement.
//  4. [Copy] the visible records, read them back, and compare their number with that of the pass. One
//     change of the journal then names the base, and drops the hidden offsets below its cut.
//  5. [Delete] the measured segments.
//  6. [Collect] the bases that the new one replaces.
//
// # Faults
//
// A new leader collects what a crash has left before the commit of step 4, and measures again after it.
// A measurement that is held is stored too, because a new one would begin the wait again.
//
// Iggy can stop before it has removed the files of a deleted base. So the driver empties a base first, and
// clears the directory of every new one.
//
// A leader that has been replaced cannot commit, and its filler is fenced. No name of a base is used
// twice, and it deletes only names that it has listed while it led. Its late deletion of segments
// stops at the consumer offset that package reclaim stores.
//
// A power failure can cut the commit out of the journal, although steps 5 and 6 have happened. The
// named base is then missing, invariant 2 fails, or the log ends below the cut of a later base. Before
// its first append, the leader adopts that base, which is possible because a base describes itself.
// For that reason a complete base is kept until another one replaces it ([Base.Replaces]), even if the
// journal does not name it.
//
// A power failure can also cut the log below the cut. If that loss is accepted, the log continues at
// the cut. In the record format that takes padding. If padding is not possible, the cut moves down.
//
// # Why not copy to the end of the same log?
//
// That needs no second topic. But the sends to a topic cannot be synced unless all of them are, so
// Iggy would unlink the originals while the copy is only in memory. The copies would also lie in the
// way of producers, of searches, and of the recovery of producer state.
//
// # Sizes and pace
//
// A copy is due when it would free as much as it takes and at least a segment, when the hidden offsets take
// half of their limit, or when max.compaction.lag.ms has passed and something is hidden. Its reads, its writes
// and filler count against iggy.compaction.rate_bytes. Fetches from a base poll pages of 128 KiB, and bypass
// the cache.
//
// The cleaner also applies the retention of a rewritten topic, in each of its rounds. retention.bytes counts
// the records that a pass has kept and all later ones, and may keep a quarter of the limit more.
//
// A base has about 4 segments of 8 to 128 MiB. A copy that reaches 16 smaller ones is begun again with the
// largest size. Package diskguard checks the free disk space before a copy, and at least every second or 64 MiB
// during it.
//
// # The stream of bases
//
// Each rewritten topic has its own stream for bases, which holds at most 4,096: one for each partition, and the
// copies in progress. It follows the topic through renames, and is deleted with it. It survives a purge and the
// discarding of kept state. Permissions on the topic do not extend to it, but Iggy gives a new stream the
// permissions on a deleted one of the same ID. With read_users, the gateway avoids such an ID, and parks an
// empty stream kafka-gateway-unused-ID on it.
//
// Only topics accept-loss gives up a missing or damaged base; iggy.accept_truncation never does.
//
// A partition in the record format is padded with abort markers.
package rewrite
