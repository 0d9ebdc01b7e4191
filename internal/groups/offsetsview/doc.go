// Package offsetsview serves __consumer_offsets as a read-only view of a backend's
// committed offsets, and reserves the names of Kafka's other internal topics.
//
// The view stores nothing. Its one partition looks like a compacted log:
//
//	| snapshot | segment | (gap) | segment | (gap) | segment |
//
// Segments hold the latest changes, in memory. The snapshot holds every other
// committed offset, and is read from the backend page by page when a client fetches
// it. When the oldest segment is dropped, the snapshot moves into the gap behind it. A
// reader that keeps up skips the gaps and sees each change once. A reader that falls
// behind finds the snapshot in front of it, so it still ends with the current state.
//
// The log exists only while it has readers. Without them, a commit costs two atomic loads. A period in which the log
// sees every change is called a session. Whenever the log may have missed a change, it is reset: the session ends, and
// the next read finds a new snapshot at the log's old end.
//
// To index the snapshot is to read all committed offsets and divide them into pages, which tells how many offsets of
// the log the snapshot takes. The log's generation is a counter that rises whenever the snapshot moves, and so needs a
// new index.
//
// # Records
//
//   - A commit is a record with OffsetCommitKey version 1 and OffsetCommitValue version 3.
//   - A commit in a transaction appears when the transaction commits. Aborted offsets never appear.
//   - An offset gets a tombstone if it is deleted or expires, or if its group or topic is deleted.
//   - A group that loses its last offset in one of these ways also gets a tombstone, with GroupMetadataKey version 2.
//   - The commits that say which dead letters of a share group are open never appear.
//
// The topic is listed once an offset has been committed or a client has asked for it by name. The console and
// the topic metrics leave it out. Writes, deletions and config changes fail with INVALID_TOPIC_EXCEPTION.
//
// Offsets start at a large number from the clock, and jump forward at a restart or takeover. A reader below the
// log start offset gets the current commits again, not OFFSET_OUT_OF_RANGE. Offsets that a group commits for
// this topic stay in memory, and do not appear as records.
//
// # Limits
//
//   - The buffer of recent changes holds 16 MiB. A reader that falls further behind gets the current commits again.
//   - After 5 minutes without a reader, the gateway frees the buffer and stops following commits until the next read.
//   - A deleted topic gets at most 50,000 tombstones. If it needs more, it gets none, and every reader gets the current
//     commits again.
//   - At most 256 groups have a committed position in this topic. Beyond that, the oldest commit is dropped.
//
// # Reserved names
//
// Creating __transaction_state or __cluster_metadata fails with INVALID_REQUEST. If an earlier release or a
// native Iggy client has created a topic with one of the three names, it is served as an ordinary topic, with a
// warning. A stored __consumer_offsets hides the view until you delete it.
package offsetsview
