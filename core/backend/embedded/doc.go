// Package embedded is a backend that keeps its data in a local directory. One
// gateway owns the directory, and no other process is needed.
//
// # Durability
//
// An acknowledged write has been handed to the operating system, so it survives
// a crash of the process, including kill -9. With Config.Sync it has also been
// synced, so it survives a power failure, and readers see it only after the
// sync. Small appends share the sync of one write-ahead log, whose invariants
// package wal states. Topics, their configs and IDs, and the cluster ID are always
// synced before they are acknowledged.
//
// Without Config.Sync, a power failure may lose the most recent records and
// offset commits, as on a Kafka broker. What remains is consistent: no record is
// corrupted, moved or duplicated, and producers may resend what was lost.
//
// # Layout
//
//	LOCK                                    locked by the gateway that owns the directory
//	RESERVE                                 reserves disk space for metadata; see the type space
//	PROBE, SYNC_FAILED                      test the volume, and record a failed sync; see the type volume
//	quarantine/                             files that recovery or Repair has set aside
//	meta/                                   the metadata: a Pebble database
//	topics/<id>/<partition>-<base>.log      a segment: a sequence of record batches
//	topics/<id>/<partition>-<base>.<n>.log  a segment after its n-th rewrite
//	topics/wal/                             the shared write-ahead log, until a clean shutdown
//
// A batch is stored as the producer sent it, with its base offset and leader
// epoch filled in, so that a read is one pread. It is recompressed only if the
// topic's compression.type requires that.
//
// The segments are the source of truth for records. Pebble holds state that can
// be rebuilt from them: a sparse index, producer state, and the position up to
// which each partition is known to be valid. Checkpoints write that state in the
// background, for many appends at once; recover.go explains how it is used at startup.
//
// Other state exists only in Pebble: topics, committed offsets, group states,
// the log start offsets set by DeleteRecords (a segment is deleted once it is
// entirely below that offset), and which files compaction has replaced.
//
// # Structure
//
// Store only manages the life cycle and passes calls on to its components, which parts.go builds.
// No component refers back to Store. Locks are taken in this order: Store.lifecycle, topicAdmin.mu,
// checkpointer.saving, topicTable.committing, and then a partition's w and mu. The main types are:
//
//	metadata    meta, metaOpener, topicTable, topicAdmin, offsetStore, groupStore, entryStore
//	logs        partition, flusher, trimmer, timeSearch, files, checkpointer
//	disk space  dataDir, space, diskGuard, retention, fileRemover
//	compaction  compactor, rewriter, segmentReplacer
//	recovery    loader, recovery, writeBack, metaRepair, volume
//	background  maintainer
//
// # Compaction
//
// Topics with "compact" in their cleanup.policy are compacted as by Kafka's log
// cleaner: the latest record of each key is kept, at its offset. A few segments
// at a time are rewritten into a new file, which is synced and then replaces
// them in one Pebble commit. Reads in progress finish on the old files.
//
// Batches keep their first and last offsets, so there can be gaps between them.
// The last batch of a segment, and that of each idempotent producer, is kept even
// if it becomes empty. A batch with tombstones gets a delete horizon (KIP-534).
// As in Kafka, records without a key, which were written before compaction was
// enabled, are removed.
//
// # Transactions
//
// Commit and abort markers are control batches in the log. Each partition keeps an index of
// its open and aborted transactions in memory and in its checkpoint. txncheckpoint.go
// describes how recovery reconciles that index with the log.
//
// # Errors
//
// Besides the errors that package backend specifies, a full or failing disk gives
// backend.ErrStorage. So does reading a corrupt part of a segment; all other offsets
// are served. Damaged metadata makes Start fail. Verify checks a store that is not
// open, and Repair fixes one. After a write error in the metadata, the store serves
// only reads until it has reopened itself. After a failed sync, a partition is offline
// until then. Before Start and after Close every method returns backend.ErrUnavailable.
//
// # Files
//
// A segment in which no batch was complete after a crash is renamed to *.torn. SYNC_FAILED exists from a failed
// sync until recovery has written the unsynced records again. New directories get mode 0700, because they hold
// records and credentials. Existing ones keep their mode, and doctor warns if other users can read them.
// Besides storage.open_files, the store needs 164 file descriptors.
//
// The file RESERVE holds up to 16 MiB for metadata, in case another program fills the disk. It needs a file
// system with fallocate. If even that space is used up, the gateway serves only reads, and fails /readyz until
// about 1 MiB is free.
//
// A new segment starts after segment.bytes, or with a batch that is dated more than segment.ms after the
// segment's first. If that first timestamp is missing or in the future, segment.ms counts by the clock.
// retention.bytes deletes a segment when the partition is still at least that large without it. DeleteRecords
// takes effect at once, and frees a segment when it covers all of its records.
//
// An aborted transaction takes 32 bytes of memory until its records are deleted or compacted. The metadata
// database takes 12 MiB of memory, and 16 MiB of disk for its write-ahead log.
//
// Committed offsets are counted in the background, so freed space becomes available after the next count. Until
// the first count after startup, the store accepts up to 16 MiB of new ones.
//
// # Recovery
//
// The store writes a checkpoint every 5 seconds or 64 MiB. After a crash, it reads the records since the last
// one, verifies their CRCs, and rebuilds the index, producer state and transaction state. After a power
// failure, it also rereads what had not been synced. After a clean shutdown, it reads no records. Any
// shared write-ahead log is replayed before all that.
//
// A volume can lose unsynced pages without a reboot, and a failed sync leaves pages readable that no later sync
// writes. So a crash counts as a power failure with storage.sync, for mirrors and topics with flush settings,
// and for all topics after a failed sync. Recovery then also writes the unsynced batches back to their place.
//
// After its sync has failed, each file is treated as follows:
//
//   - A segment: Every later sync of it fails too. The partition is offline until the store has reopened and
//     written it back.
//   - The output of compaction, or a table of Pebble: It is deleted, and written again.
//   - Pebble's log, which has the checkpoints: Nothing more is written to meta/. On reopening, Pebble copies
//     the log into a new table.
//   - Pebble's manifest: Nothing more is written to meta/. Every start writes it back, before Pebble deletes
//     the files that it calls obsolete.
//
// With storage.sync, clients read offsets, groups and entries from a snapshot (unsynced.go) that has only
// synced commits. A reopening that cannot sync what it has recovered leaves the store unavailable.
//
// ext4 can confirm a sync although its journal has just failed, so package osfs checks the journal after every
// sync.
//
// Recovery handles what it finds as follows:
//
//   - A segment ends in a partial batch or in lost pages: Those bytes are ignored.
//   - Intact batches follow lost pages, or the last batch is damaged: The segment ends there. Its file is kept
//     in quarantine/, and the log names the copy.
//   - A segment is missing: Its offsets are skipped, and not reused.
//   - A power failure tore the metadata log: Unsynced changes are dropped. If intact ones were among them, the
//     file is kept in quarantine/.
//
// The copy in quarantine/ is made first, as a hard link where possible, so retention no longer frees that
// space. On a full disk, recovery uses RESERVE, or else serves only reads. If the copy fails for another
// reason, the partition is offline.
//
// A fetch checks batch headers. It checks CRCs only of batches from before the last start, or next to a damaged
// header. Others are left to the client.
//
// Damage can look like a crash in three places:
//
//   - The end of the metadata log. A flipped bit is always detected, but a log that has lost its whole end is
//     not.
//   - The shared write-ahead log. A missing file, a lost end and damage to a file's last group are detected
//     only if a checkpoint covers the records that they had.
//   - A segment that is reread after a power failure, or in a live copy. A damaged batch with a 512-byte sector
//     of zeros counts as lost pages, unless the last checkpoint shows that it was synced.
//
// If a sync for flush.messages or flush.ms cannot open its file, the partition stays online. A waiting append
// gets REQUEST_TIMED_OUT although its batch is in the log, so a retry duplicates it unless the producer is
// idempotent, and a flush.ms sync is retried every second.
//
// # Leader epochs
//
// Every start begins a new leader epoch, with one write to meta/. Each batch has the epoch in which it was
// appended, so the segments are the history, and a binary search finds the end of an epoch. Epochs come from
// the clock, so a gateway that is stopped in the second in which it started waits for the end of that second.
//
// # Transactions in the layout and in recovery
//
// The first transaction raises the layout version to 3, because an older release would serve aborted records as
// committed. It never goes below 3 again.
//
//   - A partition loses its end, in a power failure or a restore: A transaction keeps the outcome that the
//     checkpoint has, even if its marker is lost. Otherwise it is open again. Recovery finds it by rereading
//     the segments that were not known to be synced, and those of the transactions that were open when they
//     began.
//   - meta/ is rebuilt, or was copied before or after a compaction or retention that the segments do not match:
//     Recovery rereads the whole partition.
//   - Retention or DeleteRecords passes a transaction: An open transaction stays open, and the last stable
//     offset equals the log start offset. An aborted one leaves the index when its marker is deleted.
//
// If recovery or a repair finds records lost that the checkpoint does not cover, a transaction that is open
// before them is in doubt (txnindex/loss.go), and the log names its producer. Only a marker with the next epoch
// (KIP-890) commits it. Any other aborts it, and fences the producer. Two losses leave no trace: a power
// failure that takes the checkpoint too, and a repair that precedes a later loss of meta/. The next marker of a
// producer that keeps its epoch can then decide two transactions.
//
// Compaction stops before the segment with the last stable offset. A marker stays as long as any batch of its
// transaction, and then for delete.retention.ms.
//
// # Zero-copy fetches
//
// On Linux, the gateway sends a partition's records from the segment file with sendfile if all of these hold.
// Otherwise it copies them.
//
//   - The listener does not use TLS, because the gateway would have to encrypt the bytes.
//   - No middleware, fetch filter, backend decorator or wrapper of the handler applies to Fetch, because they
//     must see the records.
//   - The read has at least 128 KiB, in batches of 12 KiB or more on average, because each batch header is
//     still checked, with one system call.
//   - The batches were appended since the last start, because the CRCs of older batches are verified.
//   - With read_committed, the batches are decided and the partition has no aborted transaction, because the
//     batches would have to be inspected.
//   - Such reads hold less than a quarter of storage.open_files, because each keeps its file open, even a
//     deleted one, until the response is sent.
//
// If the file cannot be read while it is sent, the gateway closes that connection, logs a warning and copies
// all records until the next restart. The client fetches again, and gets KAFKA_STORAGE_ERROR at the unreadable
// batch.
package embedded
