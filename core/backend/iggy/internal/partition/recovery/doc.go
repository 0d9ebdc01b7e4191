// Package recovery decides what a partition's log holds after a fault, and stores that decision.
//
//   - [Sender] sends the writer's requests. Any send can lose its response, so the normal case is here
//     too (send.go). The other outcomes are in resolve.go, and those of a killed server in verify.go.
//   - [Suspension] stops a partition after a write that the server has failed to save (unsaved.go).
//   - [Loss] handles records that the log had, and has lost (loss.go).
//
// They read the log through package stored, which also handles the faults that concern only readers.
//
// # Terms
//
//	position     Iggy's number for a message; an offset is Kafka's number for a record, and a mark is both
//	head, tail   the marks at the start and at the end of the log
//	floor        a position that the log has certainly reached
//	lineage      the messages by which the journal recognizes a log, and whether it is Lost, and From where
//	verdict      what package loss, which does no I/O, concludes from facts about a log; its Step says what to do
//	finding      one loss that nobody has accepted: its Cause, and the offsets From and To, if they are known yet
//	journal      the gateway's metadata log in Iggy (Partition.Meta)
//	checkpoint   the periodic commit to the journal of each log's end, and of its transaction index
//	run          the messages of one batch in Iggy's wire format, with an entry for each
//	native       said of a client that uses Iggy directly, and may append to a partition at any time
//	format       the record format has one message for each record, the batch format one for each batch
//	conditional  said of a send in the batch format, whose messages hold the offsets that were planned for them
//	receipt      the server's response to a successful send, which may lack the position of the messages
//	question     a request that package loss needs made before it can give its verdict
//	unanswered   a send without a response, which the server may have executed, or may still execute
//	settled      an unanswered send that the server has finished with, whatever its outcome
//	fence        a position from which readers skip the messages of earlier sends; see package fence
//	discarded    messages that stay in the log, but that readers skip, such as the first part of a batch
//	to count     a message counts unless readers skip it
//	displaced    a send in the batch format that is not at its planned position, and so does not count
//	unsaved      messages that the server returns from memory, although it has failed to write them
//	torn         a message that the server has acknowledged, but cannot return
//	misindexed   a partition whose messages the server looks for at the wrong places in a segment
//	hole         a range in the middle of a log that the server cannot read
//	truncation   the loss of a log's end; its Shortfall has the first lost position (From) and the present End
//	to refuse    to fail all requests for a partition, until its records are back or their loss is accepted
//	to accept    to give lost records up, with an operator's consent, and serve the partition again
//	base, cut    the copy of a compacted partition's older records, and the offset at which the log takes over
//	state        of compaction (Hidden.Compacted): the base and the removed offsets; On copies it with another base
//	incarnation  the server's number for one life of a partition, which changes if that is recreated
//	padding      messages that fill the positions which a truncated log has lost below the cut (padding.go)
//
// Throughout, part.NotSent translates an error for clients when no record has been written, and keeps nil as it is.
package recovery
