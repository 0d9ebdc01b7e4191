// Package v08 is the driver for Iggy 0.8. It supplies that server's protocol to the connection
// pool, and holds the workarounds for its faults.
//
// Iggy 0.8.0 reuses the IDs of topics and users, so the driver uses names. An update with max_topic_size 0 deletes
// sealed segments, so the driver never sends 0.
//
// # Lost requests
//
// A paused server executes the requests in its socket buffer when it resumes, even if the driver has closed the
// connection long before. The server lists a connection among its clients until it has read it to the end, so
// driver.Unanswered.Settle waits for the connection to leave that list; see pool.Settler.
//
// # Failed writes
//
// When a write fails, Iggy returns an error but serves the messages from memory, and never saves them or later
// ones (unsaved.go).
//
// Until Iggy restarts, a partition with a failed write serves only its saved records, and rejects writes with
// the retriable KAFKA_STORAGE_ERROR. After a failed write to the journal or a failed topic change, every
// partition rejects writes, and further changes of that kind fail.
//
// The failed request gets REQUEST_TIMED_OUT if a part of it may have been saved. The gateway also looks for
// unsaved messages after a lost response and before its first write to a partition. With
// messages_required_to_save at 1, no acknowledged record is lost, within these limits:
//
//   - If the error response is lost, the gateway has to detect the failure from polls. That does not work if the
//     failed write began a segment, or directly followed another failed one. The gateway then acknowledges its
//     records.
//   - If the error response to a topic change is lost, the gateway misses that failure too.
//   - The gateway remembers a failed topic change only until it restarts itself. So restart Iggy first.
//   - Consumers can see a native client's unsaved messages, which are lost records after the restart. With
//     iggy.sole_writer, a native client's failed write goes unnoticed while the gateway writes to the
//     partition.
//
// # Torn writes
//
// If Iggy 0.8 is killed between writing messages and their index, it reuses their offsets, and acknowledges a
// next message that can never be polled by offset. The gateway therefore reads back the first batch for each
// partition on a new connection. If that fails, it resends the batch, and records the first copy's offsets as a
// gap. The limits are:
//
//   - With messages_required_to_save above 1, the read-back comes from Iggy's memory and proves nothing.
//   - The gap is in this gateway's journal. Gateways with another journal, like native clients, see both copies.
//   - If the gateway is killed between the two sends, part of the first copy stays visible until an idempotent
//     producer retries. A consumer that has read it receives those records again, and sees the batch's first
//     record after the others.
//   - If the partition has 1,000 gaps already, such a retry gets OUT_OF_ORDER_SEQUENCE_NUMBER. A gap counts until
//     the log start passes it.
//
// Other torn messages have these results:
//
//   - A native client's message: The gateway finds it by timestamp, or skips and counts it.
//   - The first of a segment: No later message of the segment can be found. The partition rejects writes.
//     Deleting the index would change offsets, so read what you can and recreate the topic.
//   - The first of a journal segment: The gateway rewrites the journal without loss. But if Iggy is killed in the
//     same way while it writes the message that reuses that offset, the journal cannot be read.
package v08
