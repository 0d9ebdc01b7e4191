package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file finds out whether a gap may have held a tombstone that was never copied.
//
// A compacted topic keeps a tombstone only for delete.retention.ms. Say that the target has the record a=1 from offset
// 0, and that the run is then down for two days. An application deletes the key with a tombstone at offset 1.
// Compaction removes offset 0, and a day later the tombstone too. The next run fetches from offset 1 and gets offset
// 2. The target would keep a=1 for ever, and the only trace of that is the gap at offset 1.
//
// Most gaps are harmless: they held a value that a later record has replaced. To tell them apart, the machine tracks
// the age of its backlog, which is the records that it has yet to copy. If all of those are younger than
// delete.retention.ms, no tombstone among them can have expired. Otherwise the machine requests a comparison of the
// keys on both sides (keys.go), which in the example finds that only the target has the key a.

// requestKeyComparisonForGap returns the entries that the host must store before the position moves over a gap. If the
// run is killed just afterwards, they leave the comparison to the next run. A harmless gap needs none.
func (m *Machine) requestKeyComparisonForGap(now time.Time) []state.Entry {
	if !m.gapMayHideTombstone(now) {
		return nil
	}
	return m.requestKeyComparison(m.highestLastStable) // it must cover all records seen on the source so far
}

func (m *Machine) gapMayHideTombstone(now time.Time) bool {
	targetHasKeys := m.Stored.RecordCount != 0
	backlogMayBeCompacted := m.position() < m.compactedBelow
	return targetHasKeys && backlogMayBeCompacted && !m.backlog.isYoungerThan(m.cleanup.TombstoneRetention, now)
}

// CompactionNoted says that either side may have compacted the records below an offset, under its present
// cleanup.policy or an earlier one. Each review sends it.
type CompactionNoted struct{ Below int64 }

func (e CompactionNoted) apply(m *Machine, _ time.Time) Actions {
	m.compactedBelow = e.Below
	return Actions{}
}

// CompactedBelow returns the offset of the last CompactionNoted.
func (m *Machine) CompactedBelow() int64 { return m.compactedBelow }

// Cleanup is how the source removes a topic's records.
type Cleanup struct {
	// Compacts and Deletes are from cleanup.policy. Compacts is also set if that is unknown.
	Compacts, Deletes bool
	// TombstoneRetention is delete.retention.ms.
	TombstoneRetention time.Duration
}

// setCleanup takes the topic's present policy. If delete.retention.ms has changed, tombstones may have expired under
// another value, so the age of the backlog no longer proves anything.
func (m *Machine) setCleanup(cleanup Cleanup) {
	if cleanup.TombstoneRetention != m.cleanup.TombstoneRetention {
		m.backlog.forgetAge()
	}
	m.cleanup = cleanup
}

// backlogAge is an upper limit of the backlog's age. The backlog of a busy partition is never empty, so the age is
// tracked by milestones. Say that a fetch at 10:00 shows the last stable offset 500. That is a milestone: once the
// position is 500, the whole backlog is from after 10:00.
//
// The age is known only while one run keeps fetching, and is never stored. While no run is looking, someone could lower
// delete.retention.ms, let the tombstones expire, and raise it again.
type backlogAge struct {
	// readableAfter is a time after which all records of the backlog became readable. It is zero if none is known.
	readableAfter time.Time
	// milestone is the fetch whose last stable offset the position must reach next. At first it is zero, so the first
	// update only sets it.
	milestone Fetched
}

func (b *backlogAge) updateAge(stored *state.Partition, fetch Fetched) {
	if stored.SourcePosition >= b.milestone.LastStable {
		b.readableAfter = b.milestone.SentAt
		b.milestone = fetch
	}
	backlogIsEmpty := stored.SourcePosition >= fetch.LastStable
	// An empty target gets only values that the source still has, so even an old backlog counts as new. That holds only if
	// a tombstone outlives the value that it deletes by delete.retention.ms.
	backlogCountsAsNew := stored.RecordCount == 0 && !fetch.DropsOldTombstones
	if backlogIsEmpty || backlogCountsAsNew {
		b.readableAfter = fetch.SentAt
	}
}

func (b *backlogAge) forgetAge() { *b = backlogAge{} }

// isYoungerThan is false if the age is unknown.
func (b *backlogAge) isYoungerThan(age time.Duration, now time.Time) bool {
	return !b.readableAfter.IsZero() && elapsed(b.readableAfter, now) < age
}

// elapsed returns the time between two readings of the clock, or more. It asks both of Go's clocks, because the monotonic
// clock stops while the machine sleeps, and the wall clock can be set back.
func elapsed(since, now time.Time) time.Duration {
	byWallClock := now.Round(0).Sub(since)
	return max(now.Sub(since), byWallClock)
}
