// Package recovery finds out what a partition's log holds after a fault, and stores the result in the journal, which is
// the gateway's own metadata log in Iggy. A periodic checkpoint also stores each log's end there.
//
// Iggy numbers messages by position, and Kafka numbers records by offset. The record format has a message for each
// record, so the two are equal. The batch format has a message for each batch.
//
// # Sends
//
// [Sender] sends the writer's batches and finds out where they were stored (send.go). That is not always where they were
// planned, because a native client, which uses Iggy directly, may append at any time.
//
// A send that gets no response is unanswered, and the Sender waits until it is settled: the server has finished with it.
// Where a late write cannot be ruled out, the Sender also stores a fence in the journal, which is a position from which
// readers skip the messages of earlier sends. It then searches the log. If only a part of the send was stored, that part
// is discarded: it stays in the log, but readers skip it.
//
// Fences are numbered, and a fence's number is its epoch. A gateway may stamp each message with the latest epoch. Readers
// then recognize even that gateway's own late send: it lies after a fence, but has an older epoch.
//
// Some servers have three more faults, after a crash or on a full disk:
//
//	torn        a message that the server has acknowledged, but cannot return (v08_verify.go)
//	misindexed  a partition whose messages the server looks for in the wrong places (v08_misindexed.go)
//	unsaved     messages that the server returns from memory, although it has failed to write them (v08_unsaved.go)
//
// # Losses
//
// [LossHandler] handles records that a partition once had, and has lost in one of three ways:
//
//   - A truncation cuts the end off the log. Its shortfall is the lost positions (tail.go). The log's lineage, which
//     the journal keeps, identifies the log by some of its messages, and says whether and where it is truncated.
//   - A hole is a range in the middle of the log that the server cannot read.
//   - A compacted partition keeps its older records in a copy, the base, and its log takes over at an offset called the
//     cut. The base can be damaged, or no longer fit the log (bases.go).
//
// One sign of a truncation is a response that falls short of the floor: the position that the log had certainly reached
// before the request. If the log then ends before the cut, it can be padded with messages that readers skip, so that new
// records do not take the base's offsets (padding.go).
//
// The LossHandler gathers facts, and package loss returns a verdict on them. If records are lost, the verdict has a
// finding, with the cause and the lost offsets. The partition is then usually refused: its requests fail until the
// records are back, or until an operator accepts the loss, and so gives them up (accept.go). A log whose server never
// reuses the lost offsets stays served (v010_crash.go).
//
// # Shared parts
//
// Both types have Bounds, which is what the gateway knows of the log's start and end without a request, and Hidden, which
// is all that readers skip. Errors pass through part.TranslateUnsent, which makes them fit for clients and keeps nil.
package recovery
