// Package cleaner removes records from the embedded store's logs, by retention and by compaction. It
// decides on snapshots, and changes a log only through the methods of partition.Log.
//
// # Retention
//
// Only whole segments are deleted. retention.bytes deletes one when the partition is still at least that
// large without it. DeleteRecords takes effect at once, and frees a segment when it covers all of its records.
//
// # The size limit
//
// Limiter takes a survey, which is a description of all logs and of the free space (survey.go). Package sizelimit
// turns that into a plan, and Limiter carries the plan out. The plan's "cuts" are the byte positions before which
// logs lose their records. Limiter has its own goroutine, so an append never waits for it to make space, and the
// store can briefly exceed the limit.
//
//   - It deletes only what it has surveyed: a segment or a topic's configs that have changed since need a new plan.
//   - To delete the beginning of a segment, it copies the rest into new segments, called pieces (split.go).
//   - It asks the compactor to compact partitions before they are due (early.go).
//
// # Compaction
//
// As with Kafka's log cleaner, the latest record of each key is kept, at its offset. Records without a
// key, which were written before compaction was enabled, are removed.
//
//   - Batches keep their first and last offsets, so there can be gaps between them. The last batch of a
//     segment, and that of each idempotent producer, is kept even if it becomes empty.
//   - A batch with tombstones gets a delete horizon (KIP-534).
//   - Compaction stops before the segment with the last stable offset. A marker stays as long as any batch
//     of its transaction, and then for delete.retention.ms.
//   - A record is removed only once what supersedes it is durable.
//   - A pass writes a segment at most once, and only if it changes, is merged or has the remains of a torn write.
//   - It needs free space only for what it keeps of one segment, and also runs on a full disk (space.go).
//   - A crash keeps either the old segments or their replacement (replacer.go).
package cleaner
