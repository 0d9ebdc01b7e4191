package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Tail is what a target partition holds after its last copied record.
type Tail struct {
	// Copied is the pending batch that the tail begins with, or nil.
	Copied *state.Copied
	// Problem says why nothing more can be copied to the partition, or is nil.
	Problem error
}

// ErrForeign is about records on the target that no run has announced.
var ErrForeign = errors.New("something else has written to the target")

// ReadTail reads a translated copy from its last copied record up to end, and compares that with the pending
// batches, which a run has announced but not confirmed. It does not need the source, which may have compacted or
// deleted those records since.
func ReadTail(ctx context.Context, target Side, ref cluster.Ref, p *state.Partition, end int64) (t Tail, err error) {
	if end < p.End {
		t.Problem = fmt.Errorf("the target has lost records: its log ends at offset %d, not %d; %s", end, p.End, StartOver)
		return t, nil
	}
	// A log that has lost records can have its former end again, if the target has skipped offsets. So the scan
	// also looks for the last copied record, unless retention may have deleted it.
	from := p.End
	lastIsMissing := p.Records > 0 && !p.Released
	if lastIsMissing {
		from--
	}
	m := newTailMatcher(p.Pending)
	err = target.Scan(ctx, cluster.Read{Ref: ref, Offset: from}, end, cluster.Uncommitted, func(r *cluster.Record) bool {
		if r.Offset < p.End {
			lastIsMissing = false
			return true
		}
		return m.add(r)
	})
	switch {
	case err != nil:
		return t, err
	case lastIsMissing:
		t.Problem = fmt.Errorf("the target has lost records: it has none at offset %d; %s", p.End-1, StartOver)
		return t, nil
	case m.ambiguous():
		t.Problem = fmt.Errorf("the records at target offset %d match several batches of the source; %s", m.base, StartOver)
		return t, nil
	case len(m.matches) > 0:
		t.Copied = &state.Copied{Partition: ref.Partition, Batch: m.matches[len(m.matches)-1], Base: m.base}
	}
	if m.foreign >= 0 {
		t.Problem = fmt.Errorf("%w, at offset %d", ErrForeign, m.foreign)
	}
	return t, nil
}

// tailMatcher finds the longest pending batch that a tail begins with.
type tailMatcher struct {
	pending []state.Batch
	counts  []int64 // the number of records in each pending batch
	longest int64   // the highest of counts

	// base is the offset of the tail's first record. The other fields describe the records so far.
	base, count int64
	hash, times state.Hash

	matches []state.Batch
	foreign int64 // the offset of the first record that no batch explains, or -1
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
		m.foreign = r.Offset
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
	return m.count <= m.longest
}

// ambiguous reports whether the records match batches that differ in their timestamps.
func (m *tailMatcher) ambiguous() bool {
	return slices.ContainsFunc(m.matches, func(b state.Batch) bool { return b.Times != m.matches[0].Times })
}

// matching returns the pending batches with the count, content and timestamps of some records. Iggy replaces
// missing timestamps, so if no batch has the timestamps, it returns those with the content.
func matching(pending []state.Batch, counts []int64, count int64, hash, times state.Hash) []state.Batch {
	var exact, sameContent []state.Batch
	for i, b := range pending {
		if counts[i] != count || b.Hash != hash {
			continue
		}
		sameContent = append(sameContent, b)
		if b.Times == times {
			exact = append(exact, b)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return sameContent
}

// LostHead returns an error if the target has deleted copied records before finish allowed it.
func LostHead(p *state.Partition, target cluster.Bounds) error {
	if p.Records == 0 || p.Released || target.Start <= p.First() {
		return nil
	}
	return fmt.Errorf("the target has lost records: its log starts at offset %d, not %d; %s", target.Start, p.First(), StartOver)
}
