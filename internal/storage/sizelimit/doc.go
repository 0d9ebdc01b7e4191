// Package sizelimit decides what storage.size_limit does. [Decide] is a pure function from the state of a store to a
// [Plan]. The embedded store's cleaner carries the plan out, and doctor shows it in advance.
//
// # Terms
//
//   - A position counts the bytes from the beginning of a partition's first segment. A cut deletes all before a
//     position.
//   - Records are obsolete if they have expired or are below the log start offset, and live otherwise.
//   - Records are dirty if compaction has not looked at them yet.
//   - A topic is protected if the limit may not delete its live records. See [Topic.Protected].
//   - A limit is trusted unless it looks mistyped, because the store is far larger.
//   - The headroom is the free space that the store keeps on its volume, for the appends between two plans.
//   - The target is the size that the store should have. It is the limit, or less if the volume would lack the headroom.
//   - The share is what the limit leaves for the topics that are not protected. Their room is what they may really keep,
//     which is less if the target is below the limit.
//
// # Rules
//
//  1. Space that costs no data is freed first: space that the file system has reserved, obsolete records, and values that
//     compaction can remove. No other record is deleted to gain that same space.
//  2. A protected topic keeps all its records, and no topic is shortened below [Plan.Small].
//  3. Among the rest, what was written first is deleted first. Timestamps do not count, because producers choose them.
//  4. At most a sixteenth of the limit, or one batch, is deleted beyond what is needed. Each partition keeps its newest
//     records, and all from its first open transaction on.
//  5. If the volume is short of space, the store shrinks below the limit, but the topics keep at least half of what the
//     limit gives them. A limit that looks mistyped deletes nothing.
//  6. A mirror gets segments as small as any other topic's, so it frees what its source deletes.
//
// # Large segments
//
// A file can only be deleted whole, so the plan keeps segments small. A segment may be large anyway, because it was
// written before the limit was set. It is then cut: the records that stay are copied into small segments, so that they
// need not be copied again. Punching a hole would need no copy, but the format of a segment has no holes.
//
// If the volume has no room for any such copy, one partition loses more than rule 3 says, which makes room for the
// others. The other rules hold even then.
package sizelimit
