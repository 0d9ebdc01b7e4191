package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file checks the target's side of a copy with translated offsets. A run announces each batch in the state, sends
// it, and then confirms it there. A batch that is announced but not confirmed is pending: after a crash or a lost
// response, the target may or may not have it. Several can be pending, because each new attempt announces its own.
//
// Say that the state has the copy's end at 100, and a pending batch of 5 records. If the target's log ends at 105, and
// those records have the batch's hash, the batch was stored and must not be sent again. Any other records there are
// from another producer.

// TargetTail is what a target partition holds after the last record that the state confirms as copied.
type TargetTail struct {
	// FoundBatch is the pending batch that the tail begins with, together with its first offset on the target. It is
	// nil if there is none.
	FoundBatch *state.Copied
	// StopCause says why nothing more can be copied to the partition, or is nil.
	StopCause error
}

// ErrForeignRecords is about records on the target that no run has announced.
var ErrForeignRecords = errors.New("something else has written to the target")

// ReadTargetTail reads the target from the last confirmed record up to the offset end, and compares what it finds with
// the pending batches. It does not read the source, which may have compacted or deleted those records since.
func ReadTargetTail(
	ctx context.Context, target LogReader, ref cluster.Ref, stored *state.Partition, end int64,
) (TargetTail, error) {
	read := &TargetTailRead{Ref: ref, Stored: stored, End: end}
	ReadTargetTails(ctx, target, []*TargetTailRead{read})
	return read.Tail, read.Err
}

// TargetTailRead is the arguments and the results of one ReadTargetTail.
type TargetTailRead struct {
	Ref    cluster.Ref
	Stored *state.Partition
	End    int64

	Tail TargetTail
	Err  error

	lacksLast bool // the last copied record must be there, and has not been seen
	matcher   *tailMatcher
}

// ReadTargetTails is ReadTargetTail for many partitions, which share their fetches.
func ReadTargetTails(ctx context.Context, target LogReader, reads []*TargetTailRead) {
	var scanned []*TargetTailRead
	var ranges []cluster.Range
	for _, read := range reads {
		if read.End < read.Stored.TargetEnd {
			read.Tail = stoppedTail("the target has lost records: its log ends at offset %d, not %d", read.End, read.Stored.TargetEnd)
			continue
		}
		scanned = append(scanned, read)
		ranges = append(ranges, read.begin())
	}
	for i, err := range target.ScanEach(ctx, ranges, cluster.Uncommitted) {
		scanned[i].Err = err
		if err == nil {
			scanned[i].Tail = scanned[i].outcome()
		}
	}
}

// begin returns the range to scan.
func (t *TargetTailRead) begin() cluster.Range {
	// A target can lose records and then skip their offsets. So the scan begins one record earlier, to check that the
	// last copied record is still there. Once a topic was finished, retention may have deleted that record.
	t.lacksLast = t.Stored.RecordCount > 0 && !t.Stored.EverFinished
	from := cluster.Read{Ref: t.Ref, Offset: t.Stored.TargetEnd}
	if t.lacksLast {
		from.Offset--
	}
	t.matcher = newTailMatcher(t.Stored.PendingBatches)
	return cluster.Range{From: from, End: t.End, Visit: t.visit}
}

func (t *TargetTailRead) visit(r *cluster.Record) (more bool) {
	if r.Offset < t.Stored.TargetEnd {
		t.lacksLast = false
		return true
	}
	return t.matcher.add(r)
}

// outcome judges a complete scan.
func (t *TargetTailRead) outcome() TargetTail {
	matcher := t.matcher
	switch {
	case t.lacksLast:
		return stoppedTail("the target has lost records: it has none at offset %d", t.Stored.TargetEnd-1)
	case matcher.ambiguous():
		return stoppedTail("the records at target offset %d match several batches of the source", matcher.baseOffset)
	}
	var tail TargetTail
	if len(matcher.matches) > 0 { // all have the same records and timestamps
		lastAnnounced := matcher.matches[len(matcher.matches)-1]
		tail.FoundBatch = &state.Copied{Partition: t.Ref.Partition, Batch: lastAnnounced, BaseOffset: matcher.baseOffset}
	}
	if matcher.firstUnexplained != noOffset {
		tail.StopCause = fmt.Errorf("%w, at offset %d", ErrForeignRecords, matcher.firstUnexplained)
	}
	return tail
}

// stoppedTail returns a tail whose stop cause ends with the advice to copy the topic again.
func stoppedTail(format string, args ...any) TargetTail {
	return TargetTail{StopCause: fmt.Errorf("%s; %s", fmt.Sprintf(format, args...), RecopyAdvice)}
}

// tailMatcher is given the records after the last confirmed one, one at a time. It finds the longest pending batch that
// they begin with.
type tailMatcher struct {
	pending        []state.Batch
	pendingCounts  []int64 // the number of records in each pending batch
	longestPending int64   // the highest of those numbers

	// These describe the records so far.
	baseOffset, count           int64
	contentHash, timestampsHash state.Hash

	matches          []state.Batch // the longest pending batches that match so far
	firstUnexplained int64         // the offset of the first record that is not in those batches, or noOffset
}

func newTailMatcher(pending []state.Batch) *tailMatcher {
	m := &tailMatcher{pending: pending, pendingCounts: make([]int64, len(pending)), firstUnexplained: noOffset}
	for i := range pending {
		m.pendingCounts[i] = pending[i].Count()
		m.longestPending = max(m.longestPending, m.pendingCounts[i])
	}
	return m
}

// add takes the tail's next record, and reports whether further ones can change the result.
func (m *tailMatcher) add(r *cluster.Record) (more bool) {
	if m.count == 0 {
		m.baseOffset = r.Offset
	}
	if m.firstUnexplained == noOffset {
		m.firstUnexplained = r.Offset // until a batch turns out to contain it
	}
	if r.Offset != m.baseOffset+m.count { // a batch has no gaps
		return false
	}
	m.count++
	m.contentHash = m.contentHash.With(r)
	m.timestampsHash = m.timestampsHash.WithTime(r)
	if found := matching(m.pending, m.pendingCounts, m.count, m.contentHash, m.timestampsHash); len(found) > 0 {
		m.matches = found
		m.firstUnexplained = noOffset
	}
	return m.count <= m.longestPending // read one record beyond the longest batch, to see whether others follow
}

// ambiguous reports whether the records match several batches that differ in their timestamps. It is then unknown which
// of those was stored.
func (m *tailMatcher) ambiguous() bool {
	return slices.ContainsFunc(m.matches, func(b state.Batch) bool { return b.TimestampsHash != m.matches[0].TimestampsHash })
}

// matching returns the pending batches with count records whose content has the given hash. Of those, it prefers the
// ones whose timestamps match too. It cannot insist on that, because a target that stores its records in Iggy replaces
// missing timestamps.
func matching(pending []state.Batch, counts []int64, count int64, contentHash, timestampsHash state.Hash) []state.Batch {
	var exact, sameContent []state.Batch
	for i, batch := range pending {
		if counts[i] != count || batch.ContentHash != contentHash {
			continue
		}
		sameContent = append(sameContent, batch)
		if batch.TimestampsHash == timestampsHash {
			exact = append(exact, batch)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return sameContent
}

// CheckFirstRecordKept returns a stop cause if the target has deleted the first copied records of a topic that was
// never finished. Until then a translated copy has no retention, so nothing should delete them.
func CheckFirstRecordKept(stored *state.Partition, target cluster.Bounds) error {
	if stored.RecordCount == 0 || stored.EverFinished || target.Start <= stored.FirstTargetOffset() {
		return nil
	}
	return fmt.Errorf("the target has lost records: its log starts at offset %d, not %d; %s",
		target.Start, stored.FirstTargetOffset(), RecopyAdvice)
}
