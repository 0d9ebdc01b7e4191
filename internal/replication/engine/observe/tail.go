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
// from another producer. A run calls ReadTargetTail to find that out, and so does Observer.CheckCopies.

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
// the pending batches. It does not read the source, which may have compacted or deleted those records since. p is the
// state of the copy.
func ReadTargetTail(ctx context.Context, target LogReader, ref cluster.Ref, p *state.Partition, end int64) (t TargetTail, err error) {
	if end < p.TargetEnd {
		t.StopCause = fmt.Errorf("the target has lost records: its log ends at offset %d, not %d; %s", end, p.TargetEnd, RecopyAdvice)
		return t, nil
	}
	// The log end offset alone does not prove that the target has lost nothing, because a target can lose records and
	// then skip their offsets. So the scan begins one record earlier, to check that the last copied record is still
	// there. That check is left out if no record was copied. It is also left out if the topic was ever finished,
	// because retention may then have deleted the record.
	from := p.TargetEnd
	lastIsMissing := p.RecordCount > 0 && !p.EverFinished // until the scan finds it
	if lastIsMissing {
		from--
	}
	m := newTailMatcher(p.PendingBatches)
	err = target.Scan(ctx, cluster.Read{Ref: ref, Offset: from}, end, cluster.Uncommitted, func(r *cluster.Record) bool {
		if r.Offset < p.TargetEnd {
			lastIsMissing = false
			return true
		}
		return m.add(r)
	})
	switch {
	case err != nil:
		return t, err
	case lastIsMissing:
		t.StopCause = fmt.Errorf("the target has lost records: it has none at offset %d; %s", p.TargetEnd-1, RecopyAdvice)
		return t, nil
	case m.ambiguous():
		t.StopCause = fmt.Errorf("the records at target offset %d match several batches of the source; %s", m.base, RecopyAdvice)
		return t, nil
	case len(m.matches) > 0: // all have the same records and timestamps, so take the one that was announced last
		t.FoundBatch = &state.Copied{Partition: ref.Partition, Batch: m.matches[len(m.matches)-1], BaseOffset: m.base}
	}
	if m.foreign >= 0 {
		t.StopCause = fmt.Errorf("%w, at offset %d", ErrForeignRecords, m.foreign)
	}
	return t, nil
}

// tailMatcher is given the records after the last confirmed one, one at a time. It finds the longest pending batch that
// they begin with.
type tailMatcher struct {
	pending []state.Batch
	counts  []int64 // the number of records in each pending batch
	longest int64   // the highest of counts

	// base is the offset of the first record. count, hash and times are the number of records so far, the hash of their
	// content, and the hash of their timestamps.
	base, count int64
	hash, times state.Hash

	matches []state.Batch // the longest pending batches that match so far
	foreign int64         // the offset of the first record that no batch explains, or -1
}

func newTailMatcher(pending []state.Batch) *tailMatcher {
	m := &tailMatcher{pending: pending, counts: make([]int64, len(pending)), foreign: -1}
	for i := range pending {
		m.counts[i] = pending[i].Count()
		m.longest = max(m.longest, m.counts[i])
	}
	return m
}

// add takes the tail's next record, and reports whether further ones can change the result.
func (m *tailMatcher) add(r *cluster.Record) (more bool) {
	if m.count == 0 {
		m.base = r.Offset
	}
	if m.foreign < 0 {
		m.foreign = r.Offset // provisional: it is reset below once a batch is complete
	}
	if r.Offset != m.base+m.count { // a batch has no gaps
		return false
	}
	m.count++
	m.hash = m.hash.With(r)
	m.times = m.times.WithTime(r)
	if found := matching(m.pending, m.counts, m.count, m.hash, m.times); len(found) > 0 {
		m.matches = found
		m.foreign = -1
	}
	return m.count <= m.longest // one record beyond the longest batch is needed, to see whether foreign ones follow
}

// ambiguous reports whether the records match several batches that differ in their timestamps. It is then unknown which
// of those was stored.
func (m *tailMatcher) ambiguous() bool {
	return slices.ContainsFunc(m.matches, func(b state.Batch) bool { return b.TimestampsHash != m.matches[0].TimestampsHash })
}

// matching returns the pending batches with count records whose content has the given hash. Of those, it prefers the
// ones whose timestamps match too. It cannot insist on that, because a target that stores its records in Iggy replaces
// missing timestamps.
func matching(pending []state.Batch, counts []int64, count int64, hash, times state.Hash) []state.Batch {
	var exact, sameContent []state.Batch
	for i, b := range pending {
		if counts[i] != count || b.ContentHash != hash {
			continue
		}
		sameContent = append(sameContent, b)
		if b.TimestampsHash == times {
			exact = append(exact, b)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return sameContent
}

// CheckFirstRecordKept returns a stop cause if the target has deleted the first copied records of a topic that was
// never finished. Until then a translated copy has no retention, so nothing should delete them.
func CheckFirstRecordKept(p *state.Partition, target cluster.Bounds) error {
	if p.RecordCount == 0 || p.EverFinished || target.Start <= p.FirstTargetOffset() {
		return nil
	}
	return fmt.Errorf("the target has lost records: its log starts at offset %d, not %d; %s", target.Start, p.FirstTargetOffset(), RecopyAdvice)
}
