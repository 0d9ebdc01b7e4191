// Package recordage says how long the embedded store keeps records whose timestamps are older than retention.ms.
//
// Kafka counts only the timestamps, so it deletes a backfill as soon as it arrives. The embedded store counts them too,
// but a retention of a week or more also keeps a segment for a week after its last write. The rule depends on the value
// alone, and a longer retention never deletes more.
package recordage

// Week is Kafka's default for retention.ms.
const Week int64 = 7 * 24 * 60 * 60 * 1000

// KeepsForAWeek reports whether a value of retention.ms keeps records for a [Week] after they were written.
func KeepsForAWeek(retentionMs int64) bool { return retentionMs >= Week }

// Expired reports whether retention.ms deletes a segment, given the time since its newest timestamp and since its last
// write. All are in ms, and a negative retention is unlimited.
func Expired(retentionMs, sinceTimestamp, sinceWrite int64) bool {
	if retentionMs < 0 || sinceTimestamp <= retentionMs {
		return false
	}
	return !KeepsForAWeek(retentionMs) || sinceWrite > Week
}
