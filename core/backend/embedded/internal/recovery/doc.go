// Package recovery opens the embedded store's topics and partitions.
//
// Records are in segment files. Their metadata is in a key-value store:
// sizes, the sparse index, producer state and transaction state. A checkpoint
// saves this metadata for one partition. Records and metadata are not
// written atomically. An append writes only its segment, and a checkpoint
// follows within 5 seconds or 64 MiB. After a crash, the files
// are therefore ahead of the metadata. After a power failure, or in a copy of a
// running store, either can be ahead. Recovery makes them agree. It runs at every
// start, and when a running store reopens after a write error.
//
// # Invariants
//
//   - The segments are the source of truth for records.
//   - A checkpoint has a "durable offset". The records below it were synced before
//     the checkpoint was written, so invalid bytes there are damage, never a lost
//     write.
//   - Being readable does not prove that bytes are stored. Where a sync may have
//     failed, recovery writes the batches above the durable offset again
//     (writeback.go), before any sync can vouch for them.
//   - A file that holds records is overwritten only with the same bytes. After a torn
//     write, the segment is sealed at its last valid batch. One without any is moved
//     to the directory quarantine/ (torn.go).
//   - The offsets of a missing segment are skipped, and not reused. If they were the log's
//     first, the loss is stored with the new start (start.go).
//   - Before recovery cuts intact batches off a segment, it saves a copy of the
//     file in the directory quarantine/. If it cannot, the partition is offline, or
//     on a full disk the store serves only reads.
//   - Recovery itself can be interrupted at any point and repeated. If the
//     metadata cannot be written, it runs in memory, and the store serves reads.
//
// # Outline
//
//  1. kv.Opener inspects Pebble's files before opening them, because Pebble
//     would silently drop whatever follows a damaged byte in its log.
//  2. Loader reads the topics, and replays the shared write-ahead log (package durability),
//     after which the segments have all that was synced. It reads the checkpoints,
//     lists the segment files, chooses the current version of each (chooseFiles),
//     and deletes the files that have a deletion marker.
//  3. recovery.run decides how much of a partition's checkpoint to trust. After a
//     clean shutdown, if the log was synced up to the checkpoint, or if the page
//     cache is trusted, it trusts all of it and scans only what the files have
//     beyond it. Otherwise it rescans what was not known to be synced. The cache is
//     trusted only in the same boot, and if no sync has failed. After a crash, it is not
//     trusted with storage.sync, flush.messages or flush.ms, which promise syncs: the process may
//     have died before it recorded a failed sync, or the volume may have been taken away and returned.
//  4. recovery.scan checks the CRC and offsets of each batch, and applies it to
//     the index and the producer state. Invalid bytes end the segment if nothing
//     intact follows, or if they look like pages lost in a power failure: zeroed
//     sectors above the durable offset. Any others are damage. They stay in the
//     segment, and only reads of their offsets fail.
//  5. recovery.finish sets the log's bounds, reconciles the transaction index
//     (transactions.go), and drops producer state and index entries that refer to
//     lost records, so that a producer can resend those records. The partition
//     is then handed its segment.List, and syncs what it must.
//  6. Loader checkpoints the partitions that changed, begins a new leader epoch so
//     that consumers can detect a lost tail, and records this start.
//
// # Damage that looks like a crash
//
//   - Each file of the shared log has a witness, whose name says how much of the file has been synced (wal/witness.go).
//     It is renamed only once the file has grown by an eighth. So a file can lose up to a ninth of its bytes, or the
//     entries of its last sync, unnoticed. Damage that zeroes a sector of those last entries is missed too. Only a
//     checkpoint or a committed offset (commits.go) that covers those records then shows the loss.
//   - In a segment that is rescanned after a power failure, or in a live copy, a damaged
//     batch above the durable offset counts as lost pages if it has a sector of zeros.
//   - With storage.sync, a large batch bypasses the shared log, which learns of its sync one commit later
//     (wal/marks.go). Until then, zeros in that batch count as lost pages too. If the small batches behind it are
//     still only in that log, the replay drops them.
//
// # Why not truncate at the first invalid batch?
//
// That is simpler, and is what a Kafka broker does. But a broker can fetch the
// truncated records from a replica, and this store has the only copy. One flipped
// bit would discard every acknowledged record after it, and their offsets would
// be given to new records. The cost of keeping them is the case analysis in
// steps 3 and 4, which tells a lost write from damage.
package recovery
