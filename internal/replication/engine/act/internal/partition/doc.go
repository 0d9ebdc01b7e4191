// Package partition decides how one partition is copied from a source cluster to a target cluster. [Machine] is a pure
// state machine: it does no I/O, reads no clock and starts no goroutine. Its host, package copier, sends the requests
// and reports each outcome to [Machine.Step] as an [Event]. Step calls the event's apply method, and returns the
// [Actions] that the host must take next. The scripts in testdata show whole sequences of events.
//
// # Terms
//
//   - A run is one process that copies. It has a Machine for each partition, here called the copy, which ends with it.
//   - A review is the phase in which a run copies no records, and inspects both sides (review.go).
//   - The stored state is what the state topic holds of the partition. It outlives the run. The copy only reads it, and
//     returns the entries that change it.
//   - The position is the source offset to copy next. The copy passes an offset when the position moves beyond it.
//   - The backlog is the source's records from the position on.
//   - The bounds of a partition are its log start, last stable and log end offsets, and its leader epoch.
//   - A mirror is a target partition that keeps the source's offsets, and is written with the gateway's import
//     request. Any other copy is translated: the run produces its records, and the target assigns the offsets.
//   - To announce a translated batch is to store its offsets and hash before it is sent. It is then pending until
//     it is known to be on the target.
//   - A run that follows the source goes on until it is stopped. Any other ends once it has caught up. Its aim is the
//     offset that it must reach for that.
//   - A tail is the end of a log. A source loses its tail in an unclean leader election or a restore.
//   - To check is to compare the source's tail with what was copied (source.go).
//   - To reconcile is to compare the target's tail with what was announced (translated.go). A mirror needs none.
//   - A gap is a range of source offsets whose records compaction has removed (tombstones.go).
//   - An application's checkpoints are records in which it stores how far it has come, as Kafka Connect does. They are
//     held back until a review releases them (hold.go).
//   - An outage is a series of temporary errors without any progress in between. To tolerate an error is to add it to
//     the outage, so that the host tries again. The copy stops instead if the error is permanent, or after the timeout.
//   - A partition's keys are unknown if a gap may have held a tombstone. It is stale once its keys are found to differ.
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
//  5. A partition with an application's checkpoints is copied only as far as it was released.
//
// Invariants 2 and 4 need the host to store [Actions.Entries] before it writes the records that the event was about.
package partition
