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
package embedded
