// Package sizelimit decides what storage.size_limit does. [Decide] is a pure function from the state of a
// store to a [Plan]. The embedded store's cleaner carries the plan out, and doctor shows it in advance.
//
// # Rules
//
//  1. What costs nothing goes first: space that the file system has reserved, records that have expired or
//     are below the log start offset, and superseded values. No other record is deleted for their space.
//  2. A [Topic.Spared] topic keeps all its records, and no topic is taken below [Plan.Small].
//  3. Among the rest, what was written first goes first. Timestamps are no input, because producers choose them.
//  4. At most a sixteenth of the limit, or one batch, is deleted beyond what is needed. Each partition keeps
//     its newest records, and all from its first open transaction on.
//  5. A volume that is short of space lowers the limit, but leaves the topics half of what that gives them.
//     A limit that looks mistyped deletes nothing.
//  6. A mirror gets segments as small as any other topic's, so it frees what its source deletes.
//
// # Large segments
//
// A file can only be deleted whole, so the plan keeps segments small. One that is large anyway, because it is
// older than the limit, is cut: the records that stay are copied into small segments, so that they need not
// be copied again. Punching a hole would need no copy, but earlier releases would take the hole for damage.
//
// If the volume has no room for any such copy, one partition loses more than rule 3 says, which makes room for
// the others. The other rules hold even then.
package sizelimit
