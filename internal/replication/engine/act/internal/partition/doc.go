// Package partition decides how one partition is copied from a source cluster to a target cluster. [Machine] is a pure
// state machine: it does no I/O and reads no clock. Its host, package copier, sends the requests and reports each
// outcome as an [Event]. The event's apply method updates the machine, and returns the [Actions] that the host must
// take next. The scripts in testdata show whole sequences of events.
//
// A machine lives for one run, which is one process that copies. The progress outlives the run in the state topic, and
// the machine reads it as its field Stored. It includes the position, which is the source offset to copy next. To
// change what is stored, the machine returns entries, which the host appends to that topic.
//
// The host repeats three steps:
//
//  1. If the machine asks for it, the host checks the source for a lost tail: records that were copied, and that the
//     source no longer has after an unclean leader election or a restore.
//  2. It fetches from the position on. The records may have a gap, which is a range of offsets that compaction has
//     emptied.
//  3. It writes to the target. A mirror keeps the source's offsets, and is written with the gateway's import request.
//     Any other copy is translated: the host produces its records, and the target assigns new offsets.
//
// From time to time the run pauses for a review, in which it inspects both sides, and tells the machine what it sees.
//
// The machine tolerates temporary errors, which means that the host tries again later. A series of them without any
// progress is an outage. The machine stops after a permanent error, or if an outage lasts too long.
//
// # Invariants
//
//  1. The host fetches only from a checked source, and with the leader epoch of that check. So no record is copied on
//     top of records that the source has lost.
//  2. A translated batch is announced in the state topic before it is sent. It is then pending until the response or
//     the target's log shows where it is.
//  3. A mirror's position is the target's log end offset, and only the target's responses move it.
//  4. Before the position moves over a gap that may have held a tombstone, the state topic says that the keys of both
//     sides must be compared.
//  5. An application's checkpoints, such as the offsets of Kafka Connect, are copied only once a review releases them.
package partition
