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
// Package logend defines position, offset, floor and lineage. Package loss explains facts, verdicts and findings.
//
//	journal      the gateway's metadata log in Iggy
//	checkpoint   the periodic commit to the journal of each log's end, and of its transaction index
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
//	truncation   the loss of a log's end; a loss.Shortfall holds its positions
//	to refuse    to fail all requests for a partition, until its records are back or their loss is accepted
//	to accept    to give lost records up, with an operator's consent, and serve the partition again
//	base, cut    the copy of a compacted partition's older records, and the offset at which the log takes over
//	incarnation  the server's number for one life of a partition, which changes if that is recreated
//	padding      messages that fill the positions which a truncated log has lost below the cut (padding.go)
package recovery
