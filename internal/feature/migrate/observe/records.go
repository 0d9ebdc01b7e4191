package observe

import (
	"context"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// window is the number of the target's records that are compared at a time.
const window = 100_000

// Records compares a mirror's records from an offset on with the committed ones of its source, whose log has the
// given bounds. It calls lacking for each record of the source that the mirror does not have at the same
// offset, until that returns false. It returns the highest offset at which only the mirror has a record, or -1.
func (c Comparer) Records(ctx context.Context, r KeyRange, from int64, source cluster.Bounds, lacking func(*cluster.Record) bool) (surplus int64, err error) {
	surplus = -1
	for more := true; more && err == nil && from < r.End; {
		copies, to := map[int64]state.Hash{}, r.End
		if err := c.Target.Scan(ctx, cluster.Read{Ref: r.Target, Offset: from}, r.End, cluster.Uncommitted, func(r *cluster.Record) bool {
			if copies[r.Offset] = state.Fingerprint(r); len(copies) == window {
				to = r.Offset + 1
			}
			return len(copies) < window
		}); err != nil {
			return -1, err
		}
		err = c.Source.ScanCommitted(ctx, cluster.Read{Ref: r.Source, Offset: from}, to, source, func(r *cluster.Record) bool {
			hash, exists := copies[r.Offset]
			delete(copies, r.Offset)
			more = exists && hash == state.Fingerprint(r) || lacking(r)
			return more
		})
		for offset := range copies {
			surplus = max(surplus, offset)
		}
		from = to
	}
	return surplus, err
}

// LastMismatch returns the highest offset at which the records of a mirror and of its source differ, or -1. Neither
// may be compacted. Offsets that a side has deleted by the end of the comparison do not count.
func (c Comparer) LastMismatch(ctx context.Context, r KeyRange, from int64) (int64, error) {
	last := int64(-1)
	surplus, err := c.Records(ctx, r, from, cluster.Bounds{Stable: r.End, End: r.End}, func(r *cluster.Record) bool {
		last = r.Offset
		return true
	})
	if last = max(last, surplus); err != nil || last < 0 {
		return -1, err
	}
	for _, side := range []*cluster.Cluster{c.Source, c.Target} {
		if bounds, err := side.Bounds(ctx, []cluster.Partition{r.Source.Partition}); err != nil || last < bounds[r.Source.Partition].Start {
			return -1, err
		}
	}
	return last, nil
}
