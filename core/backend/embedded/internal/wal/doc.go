// Package wal is the write-ahead log that all partitions of the embedded store share. One sync of it
// makes the small appends to any number of segment files durable.
//
// An entry is a copy of bytes that have just been written to a segment, with their position. A commit writes a group
// of entries to this log and syncs them. The segment serves all reads, and is synced later, by a trim: Trim has its
// caller sync each segment, and then drops that segment's entries. A round is the entries that arrive between the
// starts of two trims. A replay is a trim of the files that an earlier process has left.
//
// # Invariants
//
//  1. An entry is committed only after a successful sync of those very bytes, and of their file's
//     name. A file gets nothing more after a failed write or sync, because a later sync proves nothing.
//  2. A batch is acknowledged and shown once it and all earlier bytes of its segment are committed
//     here, or synced there, and the segment's name is durable. A checkpoint covers no more than that.
//  3. An entry stays until its segment has been synced, or its file is gone. Being readable proves
//     nothing, so the entry is first written again, unless the sync goes through the descriptor that
//     wrote it: the kernel may forget a failed write of a file that nobody has open.
//  4. The entries of a segment that cannot be stored keep no others in the log.
//  5. A replay precedes all other recovery. It creates no file, so it cannot bring back a topic or
//     segment that was deleted or compacted. It leaves no hole in a file, unless the log is damaged.
//  6. Recovery can give lost positions to new records. So a partition takes no append until its
//     entries from earlier processes are durably gone.
//  7. The groups have at most Options.MaxBytes. Appends wait for the trim instead of filling it, or a small
//     disk (throttle.go). One that it cannot take nevertheless, as after a failure, syncs its own segment.
//  8. Compaction removes a record only after trimming its copy from the log.
//
// This package keeps 1, 4 and 7, and its caller, package durability, the others.
//
// # Format
//
// A file is named SEQUENCE-SALT.wal, with 16 hexadecimal digits for each. It is a series of groups,
// one for each sync, and may end in up to 1 MiB of zeros (prepare.go). Numbers are big-endian.
//
//	group: salt (8 bytes), length of the entries (4), their CRC-32C (4), entries
//	entry: topic ID (16), partition (4), the segment's base offset (8), position (8), length (4), bytes
//
// An entry without bytes is a mark (marks.go).
//
// A group is begun only after the one before it is synced. So an invalid group is damage if the salt
// occurs after it. The salt is random, so that neither a record's value nor the blocks of an earlier
// file can look like a group. A last group may have been interrupted by a crash, and is judged by its
// bytes (tail.go). A lost end and a lost file are noticed from outside (witness.go).
//
// Pebble's record.LogWriter can record its syncs too, and so tell damage from an interrupted write.
// This format also lets a repair find the intact groups that follow damage.
package wal
