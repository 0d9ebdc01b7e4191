// Package retention applies retention.ms and retention.bytes for Kafka clients by
// moving the log start offset, as DeleteRecords does.
//
// Iggy's own cleaner is not enough for that. It may be disabled, it deletes only
// sealed segments, and its size limit covers a whole topic. It still frees the disk
// space.
//
// # Limits
//
// Ages count by Iggy's clock (package clock). Every 2 s, the gateway moves each log start offset past the
// records beyond a limit. It stores that offset in the journal, and uses the higher of its own and Iggy's.
//
//   - Once retention.ms has moved a start, it does so again only after a rest (rest.go). The rest lasts up to 1%
//     of retention.ms, and at most two hours.
//   - A log is not polled for its age while its topic, or the first message that a poll has shown, is younger
//     than retention.ms.
//   - retention.bytes may keep a sixteenth of the limit and one record more (sizes.go).
//   - After a start of the gateway or a change of the limits, oversized partitions have to be read to measure
//     them. That is limited to 128 MiB every 2 s.
//   - Iggy does not read a partition's counters atomically, so in rare cases retention.bytes is off by one send,
//     in either direction.
//
// # Iggy's cleaner
//
// The gateway passes on retention.ms as the message expiry, and retention.bytes × the number of partitions as
// the maximum topic size. A cleanup.policy without delete disables both, and so does rewriting. Iggy reads 0 as
// its default, so the gateway sends 1 µs or 1 byte for 0. Kafka clients see the limits that Iggy has, whoever
// set them.
//
// Iggy deletes only full segments, each when its last message expires. For size, 0.8 deletes until the whole
// topic is below 90% of the limit, and later servers give each partition an equal share. A limit below one
// segment is set by an update on 0.8, which refuses it at creation, and raised to one segment on later servers.
// A change updates Iggy first, and returns a definite error only once that update is undone.
//
// On 0.8, a native topic with size or expiry 0 reports the server's default until the server restarts. Changing
// any other config resets a size of 0 to the gateway's default.
package retention
