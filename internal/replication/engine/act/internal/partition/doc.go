// Package partition is the copy of one partition, as a pure state machine. An [Event] and the time go into
// [Copy.Step], and [Actions] come out. It does no I/O, reads no clock and starts no goroutine. Package copier
// is its host, and the scripts in testdata tell its stories.
//
// # Terms
//
//   - A run is one process that copies. It has a Copy of each partition, which ends with it.
//   - A review is the phase in which a run copies no records, and inspects both sides (review.go).
//   - The stored state is what the state topic holds of the partition. It outlives the run. A Copy only reads it,
//     and returns the entries that change it.
//   - The position is the source offset to copy next. The copy passes an offset when the position moves beyond it.
//   - A mirror is a target partition that keeps the source's offsets, and takes imports. Any other copy is
//     translated: the run produces its records, and the target assigns the offsets.
//   - The goal is the position at which a run that does not follow the source is done.
//   - A tail is the end of a log. A source loses its tail in an unclean leader election or a restore.
//   - To check is to compare the source's tail with what was copied (source.go).
//   - To reconcile is to compare the target's tail with what was announced (translated.go). A mirror needs none.
//   - A gap is a range of source offsets whose records compaction has removed (tombstones.go).
//
// # States
//
//	              TailRead               Checked              Fetched
//	Unreconciled ---------> Unchecked ------------> Copying <---------> HeldBack
//	                            |     <------------           Released
//	                            |      a new leader epoch, or a failed fetch
//	                            |
//	                            | Checked finds a lost tail
//	                            v
//	                        Abandoned
//
// A copy that has no records yet begins in Copying. TailUnreadable leads back to Unreconciled. A permanent error,
// or a temporary one that outlasts the timeout, leads from any state to Stopped, and Resumed leads back. Nothing
// leaves Abandoned, not even a new run.
//
// # Invariants
//
//  1. Only a copy in Copying fetches, and each fetch carries the leader epoch of the last check. So no record is
//     copied on top of records that the source has lost.
//  2. A translated batch is announced in the stored state before it is sent. It counts as copied only once the
//     response or the target's log shows where it is.
//  3. A mirror's position is the target's log end offset, and only the target's responses move it.
//  4. The copy passes a gap only if that cannot have held a tombstone, or after it has stored that its keys are unknown.
//  5. A partition with an application's positions is copied only as far as it was released.
//
// Invariants 2 and 4 need the host to store [Actions.Store] before it writes the records that the event was about.
package partition
