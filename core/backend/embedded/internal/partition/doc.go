// Package partition has Log, the owner of one partition's state, and the only type that takes its locks.
// log.go answers questions about it, append.go writes to it, and maintain.go saves it and removes segments.
//
// # Invariants
//
//   - A batch is in its file before it is in the list of segments. Package durability decides when
//     consumers see it.
//   - A file that holds records is never shortened. After a failed write, appends go to a new segment,
//     so that leftover bytes cannot turn into records.
//   - A checkpoint claims no more than consumers see. It only saves work: losing one makes recovery read
//     more, and loses no record.
//   - A deleted or offline partition takes no write and gets no checkpoint.
//
// # Locks
//
// A Log has two locks, so that appends do not block readers. w serializes the writers, and is held during
// file I/O. mu guards what readers use, and is held only briefly. The order is the store's lifecycle,
// topics.Admin's mu, Checkpointer.Pause, topics.Table.Pin, w, the locks of the durability.Tracker, and mu.
// Only Cut holds the mu of several partitions.
package partition
