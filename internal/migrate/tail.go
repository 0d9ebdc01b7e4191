package migrate

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/migrate/cluster"
	"github.com/iggykafka/gateway/internal/migrate/state"
)

// tail is what a target partition holds after its last copied record.
type tail struct {
	// copied is the pending batch that the tail begins with, or nil.
	copied *state.Copied
	// problem says why nothing more can be copied to the partition, or is nil.
	problem error
}

// errForeign is about records on the target that no run has announced.
var errForeign = errors.New("something else has written to the target")

// readTail reads a target partition up to end, and compares it with the pending batches. It does
// not need the source, which may have compacted or deleted those records since.
func readTail(ctx context.Context, target *cluster.Cluster, ref cluster.Ref, p *state.Partition, end int64) (t tail, err error) {
	if end < p.End {
		t.problem = fmt.Errorf("the target has lost records: its log ends at offset %d, not %d; %s", end, p.End, startOver)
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
		hash        state.Hash
		foreign     = int64(-1) // the first record that no batch explains
	)
	err = target.Scan(ctx, cluster.Read{Ref: ref, Offset: p.End}, end, cluster.Uncommitted, func(r *cluster.Record) bool {
		if count == 0 {
			base = r.Offset
		}
		if foreign < 0 {
			foreign = r.Offset
		}
		if r.Offset != base+count {
			return false
		}
		count, hash = count+1, hash.With(r)
		for i, b := range p.Pending {
			if counts[i] == count && b.Hash == hash {
				t.copied, foreign = &state.Copied{Partition: ref.Partition, Batch: b, Base: base}, -1
			}
		}
		return count <= longest
	})
	if foreign >= 0 {
		t.problem = fmt.Errorf("%w, at offset %d", errForeign, foreign)
	}
	return t, err
}
