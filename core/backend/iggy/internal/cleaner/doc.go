// Package cleaner compacts Iggy partitions logically. Iggy cannot rewrite a log, so a
// pass only finds the offsets of superseded records and expired tombstones. They are
// saved as the partition's [State], and readers skip them.
//
// As in Kafka, the records that no pass has covered yet are called dirty. A round is one visit to all partitions.
// A base is the copy of the visible records that a rewrite makes, and its cut is the offset at which it ends.
//
// The log itself stays whole. Producer state and leader epochs are derived from it and
// are not affected. Where the server allows it, the cleaner also deletes leading
// segments that hold no visible record. If the topic is rewritten, it copies the visible records
// instead, and deletes all earlier segments (rewriting.go, and package rewrite).
//
// The hidden offsets are derived data. Dropping them shows superseded values again, but also the
// records and tombstones that superseded them, so every key keeps its latest value.
//
// # Passes
//
// The cleaner stores the offsets of superseded records, expired tombstones, aborted records and markers in the
// journal, each pass in one step. It stops at the last stable offset. Unlike Kafka, it hides markers at once.
//
// Kafka never compacts the active segment. The cleaner imitates that: it leaves the dirty records alone until the
// oldest is segment.ms old, or they take about segment.bytes. Both compaction lags count from a record's append.
// The dirty ratio counts only visible records, and delete.retention.ms counts from the pass that first covered
// a tombstone.
//
//   - The hidden offsets take 2 to 4 bytes for each range. All partitions may use a quarter of
//     iggy.compaction.memory, and one at most 16 MiB. A partition that needs more keeps its last result, and is
//     tried again after 10 minutes.
//   - The cleaner hides only what it can read. A record that a repair makes readable again is visible until its
//     key is written again.
//
// # Segments
//
// From Iggy 0.9 on, the cleaner deletes leading segments in which every record is hidden (segments.go). It
// leaves the log's last 32 MiB, from which producer state is rebuilt. Iggy never deletes beyond a stored
// consumer offset, so package reclaim stores one, the pin, to limit each deletion. The server ignores the
// request if the very first segment holds a single message.
//
// A topic's segment size is fixed at creation, between 1 MiB and 1 GiB. It is segment.bytes, or else a quarter
// of retention.bytes, or 128 MiB for a compacted topic. A rewritten topic gets at most 16 MiB. Iggy 0.8 does
// not report its segment size, so there the gateway cannot tell what a deletion would remove.
package cleaner
