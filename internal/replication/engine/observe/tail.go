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

// ReadTail reads a target partition up to end, and compares it with the pending batches. It does
// not need the source, which may have compacted or deleted those records since.
func ReadTail(ctx context.Context, target Side, ref cluster.Ref, p *state.Partition, end int64) (t Tail, err error) {
	if end < p.End {
		t.Problem = fmt.Errorf("the target has lost records: its log ends at offset %d, not %d; %s", end, p.End, StartOver)
		return t, nil
	}
	var longest int64
	counts := make([]int64, len(p.Pending))
	for i := range p.Pending {
		counts[i] = p.Pending[i].Count()
		longest = max(longest, counts[i])
	}
	var (
		base, count int64
		hash, times state.Hash
		foreign     = int64(-1) // the first record that no batch explains
		matches     []state.Batch
		from        = p.End
	)
	// A gap can bring the end of a log that has lost records back to where it was.
	lost := p.Records > 0 && !p.Released
	if lost {
		from--
	}
	err = target.Scan(ctx, cluster.Read{Ref: ref, Offset: from}, end, cluster.Uncommitted, func(r *cluster.Record) bool {
		if r.Offset < p.End {
			lost = false
			return true
		}
		if count == 0 {
			base = r.Offset
		}
		if foreign < 0 {
			foreign = r.Offset
		}
		if r.Offset != base+count {
			return false
		}
		count, hash, times = count+1, hash.With(r), times.WithTime(r)
		if found := matching(p.Pending, counts, count, hash, times); len(found) > 0 {
			matches, foreign = found, -1
		}
		return count <= longest
	})
	switch {
	case err != nil:
		return t, err
	case lost:
		t.Problem = fmt.Errorf("the target has lost records: it has none at offset %d; %s", p.End-1, StartOver)
		return t, nil
	case slices.ContainsFunc(matches, func(b state.Batch) bool { return b.Times != matches[0].Times }):
		t.Problem = fmt.Errorf("the records at target offset %d match several batches of the source; %s", base, StartOver)
		return t, nil
	case len(matches) > 0:
		t.Copied = &state.Copied{Partition: ref.Partition, Batch: matches[len(matches)-1], Base: base}
	}
	if foreign >= 0 {
		t.Problem = fmt.Errorf("%w, at offset %d", ErrForeign, foreign)
	}
	return t, nil
}

// matching returns the batches with some records' content and timestamps. Iggy replaces missing
// timestamps, so if there are none, it returns those with the content.
func matching(pending []state.Batch, counts []int64, count int64, hash, times state.Hash) []state.Batch {
	var exact, alike []state.Batch
	for i, b := range pending {
		if counts[i] != count || b.Hash != hash {
			continue
		}
		if alike = append(alike, b); b.Times == times {
			exact = append(exact, b)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return alike
}

// LostHead returns an error if the target has deleted copied records before finish allowed it.
func LostHead(p *state.Partition, target cluster.Bounds) error {
	if p.Records == 0 || p.Released || target.Start <= p.First() {
		return nil
	}
	return fmt.Errorf("the target has lost records: its log starts at offset %d, not %d; %s", target.Start, p.First(), StartOver)
}
