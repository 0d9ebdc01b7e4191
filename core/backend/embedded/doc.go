// Package embedded is a backend that keeps its data in a local directory. One
// gateway owns the directory, and no other process is needed.
//
// This package is for programs that choose their backend in code, and for backends that build on this
// one.
//
// # Durability
//
// An acknowledged write has been handed to the operating system, so it survives
// a crash of the process, including kill -9. With Config.Sync it has also been
// synced, so it survives a power failure, and consumers see it only after the
// sync. Small appends share the sync of one write-ahead log. Topics, their configs
// and IDs, and the cluster ID are always synced before they are acknowledged.
//
// Without Config.Sync, a power failure may lose the most recent records and
// offset commits, as on a Kafka broker. What remains is consistent: no record is
// corrupted, moved or duplicated, and producers may resend what was lost.
//
// # Layout
//
//	LOCK                                    locked by the gateway that owns the directory
//	RESERVE                                 reserves disk space for metadata, up to 16 MiB; needs fallocate
//	PROBE, SYNC_FAILED                      test the volume, and record a failed sync
//	SYNCED-*                                say how much the shared log must have, until a clean shutdown
//	control/socket                          serves backups, while the store is open
//	quarantine/                             files that recovery or Repair has set aside
//	meta/                                   the metadata: a Pebble database
//	meta.restoring/                         becomes meta/ when Restore has finished
//	topics/<id>/<partition>-<base>.log      a segment: a sequence of record batches
//	topics/<id>/<partition>-<base>.<n>.log  a segment after its n-th rewrite
//	topics/wal/                             the shared write-ahead log, until a clean shutdown
//
// The segments are the source of truth for records. Pebble holds state that can
// be rebuilt from them: a sparse index, producer state, and the position up to
// which each partition is known to be valid. Checkpoints write that state in the
// background, for many appends at once.
//
// Other state exists only in Pebble: topics, committed offsets, group states,
// the log start offsets set by DeleteRecords (a segment is deleted once it is
// entirely below that offset), and which files compaction has replaced.
//
// # Errors
//
// Besides the errors that package backend specifies, a full or failing disk gives
// backend.ErrStorage. So does reading a corrupt part of a segment, whose error also
// matches backend.ErrUnreadable, so that consumers wait there. All other offsets
// are served. Damaged metadata makes Start fail. Verify checks a store that is not
// open, and Repair fixes one. After a write error in the metadata, the store serves
// only reads until it has reopened itself. After a failed sync, a partition is offline
// until then. Before Start and after Close every method returns backend.ErrUnavailable.
//
// # Structure
//
// Store manages the life cycle, and passes each call on to the packages below internal/, which parts.go
// connects. Each states the invariants that it keeps, and imports only those below it:
//
//	backup      copies the store at one instant, and restores it
//	repair      finds and removes damage, for Verify and Repair
//	recovery    reconciles the metadata with the segment files at a start
//	cleaner     retention, compaction and the size limit
//	topics      the table of topics, their changes and leader epochs
//	state       committed offsets, groups and entries
//	partition   Log, the owner of a partition's state and locks; checkpoints
//	durability  when a write is synced, shown and acknowledged
//	producers   sequence numbers and transactions
//	reader      reads by offset, timestamp and leader epoch
//	segment     segment files, and the pure List of a partition's segments and offsets
//	wal         the files of the shared write-ahead log
//	disk        when space may be used, and when a file may be deleted
//	kv          the metadata store, and the only user of Pebble
//	schema      its keys and values
//	volume      the directory, through which every file is opened and synced
//	osfs        the operating system's file system
//	tasks       background goroutines
//	storeerr    errors for clients and the log
package embedded
