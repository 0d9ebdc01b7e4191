package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file finds out whether the copy may have missed a tombstone. The events of fetching (source.go) and of
// comparing keys (keys.go) call the methods of tombstoneWatch.
//
// A compacted topic keeps a tombstone only for delete.retention.ms. Say that the copy has the record a=1 at offset
// 0, and that the run is then down for two days. An application deletes the key with a tombstone at offset 1.
// Compaction removes offset 0, and a day later the tombstone too. The next run fetches from offset 1 and gets offset
// 2. The target would keep a=1 for ever, and the only trace of that is the gap at offset 1.
//
// Most gaps are harmless: they held a value that a later record has replaced. The copy tells them apart in four steps.
//
//  1. It times its backlog, which is the records that it has yet to copy. If all of those are younger than
//     delete.retention.ms, no tombstone among them can have expired, and it passes the gap (mayHideTombstone).
//  2. Otherwise it suspects the gap. It stores that the partition's keys are unknown before it passes the gap, so a run
//     that is killed just afterwards leaves the suspicion to the next one (Machine.entriesBeforeMoving). The run's
//     status does not call such a partition safe.
//  3. Once the copy has caught up (Machine.KeyComparisonDue), package keys reads the partition on both sides, and
//     compares the latest value of each key. In the example, only the target has the key a.
//  4. If a key differs, the copy stores that the partition is stale. If none does, it stores that the keys are known
//     again (KeysCompared).
//
// Step 1 knows the age of the backlog only while one run keeps fetching, with no pause longer than maxPause. It cannot
// rely on times that an earlier run has stored. While no run is looking, someone can lower delete.retention.ms, let the
// tombstones expire, and raise it again.
//
// The copy goes on during step 3. Say that a comparison covers the offsets below 100, and that the copy suspects
// another gap at 120 before that ends. Equal keys then say nothing of the second gap. So the keys stay unknown,
// and another comparison follows.

// maxPause is the longest time between two fetches during which a copy trusts that nothing has happened on the source
// unnoticed, such as a restart or a change of delete.retention.ms.
const maxPause = 10 * time.Second

// Cleanup is how the source removes a topic's records.
type Cleanup struct {
	// Compacts and Deletes are from cleanup.policy. Compacts is also set if that is unknown.
	Compacts, Deletes bool
	// TombstoneRetention is delete.retention.ms.
	TombstoneRetention time.Duration
}

// tombstoneWatch holds what one run knows for the four steps above. Only its methods change it.
type tombstoneWatch struct {
	cleanup Cleanup
	// compactedBelow is the offset below which the partition may have been compacted. No gap can lie beyond it.
	compactedBelow int64

	// backlogSince limits the age of the backlog: all of its records became readable after this time. It is zero if
	// their age is unknown.
	backlogSince time.Time
	// milestone moves backlogSince forward: once the position reaches milestone.offset, backlogSince becomes
	// milestone.after.
	milestone milestone

	// suspectBelow is an offset beyond the last suspected gap. A comparison waits until the copy has reached it.
	suspectBelow int64
	comparison   comparison
	// compared is true once this run has completed a comparison of the keys.
	compared bool
}

// milestone is an offset, and a time at which the source had no readable record at or beyond that offset.
type milestone struct {
	offset int64
	after  time.Time
}

// comparison is the state of step 3.
type comparison int8

const (
	notComparing comparison = iota
	comparing
	overtaken // a comparison is running, but the copy has suspected another gap since it began
)

// configure takes the topic's present cleanup policy. If delete.retention.ms has changed, tombstones may have expired
// under another value, so the age of the backlog no longer proves anything.
func (w *tombstoneWatch) configure(cleanup Cleanup) {
	if cleanup.TombstoneRetention != w.cleanup.TombstoneRetention {
		w.forgetBacklogAge()
	}
	w.cleanup = cleanup
}

func (w *tombstoneWatch) noteCompaction(below int64) { w.compactedBelow = below }

// forgetBacklogAge makes the age of the backlog unknown.
func (w *tombstoneWatch) forgetBacklogAge() {
	w.backlogSince = time.Time{}
	w.milestone = milestone{}
}

// fetched updates the age of the backlog after a fetch, which was sent at the time sent and has shown the last stable
// offset stable. The copy of a busy partition never reaches the end of the log, so the age is tracked by milestones.
// Say that a fetch at 10:00 shows the last stable offset 500. Once the position is 500, the whole backlog is from after
// 10:00.
func (w *tombstoneWatch) fetched(p *state.Partition, sent time.Time, stable int64) {
	// At first, and after forgetBacklogAge, the milestone is zero. This then sets the first one, and leaves the age
	// unknown.
	if p.SourcePosition >= w.milestone.offset { // the position has reached the milestone, so use it and set the next one
		w.backlogSince = w.milestone.after
		w.milestone = milestone{offset: stable, after: sent}
	}
	// Only future records matter if there is no backlog, or if nothing has been copied. In the second case, the target
	// has no key that a tombstone in the backlog could delete.
	if p.SourcePosition >= stable || p.RecordCount == 0 {
		w.backlogSince = sent
	}
}

// mayHideTombstone reports whether a gap after the position can have held a tombstone for a key on the target.
func (w *tombstoneWatch) mayHideTombstone(now time.Time, p *state.Partition) bool {
	if p.RecordCount == 0 || p.SourcePosition >= w.compactedBelow { // the target has no keys, or nothing ahead was compacted
		return false
	}
	return w.backlogSince.IsZero() || now.Sub(w.backlogSince) >= w.cleanup.TombstoneRetention
}

// suspect notes that a gap below the given offset may have held a tombstone. A comparison that is running does not
// cover that gap.
func (w *tombstoneWatch) suspect(below int64) {
	w.suspectBelow = below
	if w.comparison == comparing {
		w.comparison = overtaken
	}
}

// needsComparison reports whether a comparison of the keys should begin. That is so if the keys are unknown. Each run
// also compares a stale partition once: the differing keys may have been written again since, or an earlier release may
// have marked the partition as stale on a mere suspicion.
func (w *tombstoneWatch) needsComparison(p *state.Partition) bool {
	if w.comparison != notComparing {
		return false
	}
	return p.KeysUnknown() || (p.HasStaleKeys && !w.compared)
}

func (w *tombstoneWatch) beginComparison()  { w.comparison = comparing }
func (w *tombstoneWatch) cancelComparison() { w.comparison = notComparing }

// completeComparison ends the running comparison, and reports whether that has covered every suspected gap.
func (w *tombstoneWatch) completeComparison() (covered bool) {
	covered = w.comparison != overtaken
	w.comparison = notComparing
	w.compared = true
	return covered
}
