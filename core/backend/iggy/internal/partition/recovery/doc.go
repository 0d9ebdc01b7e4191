// Package recovery decides what a partition's log holds after a fault, and stores that decision.
//
//   - [Sender] sends the writer's requests. Any send can lose its response, so the normal case is here
//     too (send.go). The other outcomes are in resolve.go, and those of a killed server in verify.go.
//   - [Suspension] stops a partition after a write that the server has failed to save (unsaved.go).
//   - [LossHandler] handles records that the log had, and has lost (loss.go).
//
// They read the log through package stored, which also handles the faults that concern only readers.
//
// # Terms
//
// Iggy numbers messages by position, Kafka numbers records by offset, and a mark is both. The head and the tail are the
// marks at the log's start and end. The record format has one message for each record, and the batch format one for
// each batch. The journal is the gateway's metadata log in Iggy, and a checkpoint is the periodic commit of each log's
// end to it. A native client uses Iggy directly, and may append to a partition at any time.
//
// For sends:
//
//	run          the messages of one batch in Iggy's wire format, with an entry for each
//	receipt      the server's response to a successful send, which may lack the position of the messages
//	unanswered   a send without a response; it is settled once the server has executed it, or never will
//	to count     a message counts unless readers skip it; in the batch format, only at its planned position
//	fence        a position from which readers skip the messages of earlier sends; see package fence
//	discarded    messages that stay in the log, but that readers skip, such as the first part of a batch
//	unsaved      messages that the server returns from memory, although it has failed to write them
//	torn         a message that the server has acknowledged, but cannot return
//	misindexed   a partition whose messages the server looks for at the wrong places in a segment
//
// For losses, which package loss diagnoses without I/O:
//
//	truncation   the loss of a log's end; its shortfall is the lost positions
//	hole         a range in the middle of a log that the server cannot read
//	finding      one loss that nobody has accepted: its Cause, and the offsets From and To, if they are known yet
//	to refuse    to fail all requests for a partition, until its records are back or their loss is accepted
//	to accept    to give lost records up, with an operator's consent, and serve the partition again
//	floor        a position that the log has certainly reached
//	lineage      the journal's record of the messages that identify a log, and of its truncation, if it has one
//	base, cut    the copy of a compacted partition's older records, and the offset at which the log takes over
//	padding      messages that fill the positions which a truncated log has lost below the cut (padding.go)
//	incarnation  the server's number for one life of a partition, which changes if that is recreated
//
// part.TranslateUnsent turns an error from before a send into one for clients, and keeps nil as it is.
package recovery
