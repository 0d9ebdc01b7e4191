package offsetfile

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/core/backend"
)

// foreignEpoch reports whether a commit's leader epoch contradicts the log that it is imported for: the log has the
// committed offset, but that epoch ends before it. This happens if the records were copied from another store, because
// they have other epochs here. A consumer would take it for a truncation and go back, so Import drops the epoch.
//
// A commit beyond the log end keeps its epoch, because records really are missing in that case.
func foreignEpoch(ctx context.Context, s Store, c backend.Commit) bool {
	if c.LeaderEpoch < 0 {
		return false
	}
	end, err := s.EpochEnd(ctx, c.Partition, c.LeaderEpoch)
	neverBegun := c.LeaderEpoch > 0 && s.LeaderEpoch(c.Partition.Topic) == 0 // as on a backend without epochs
	if err != nil || end.Offset >= c.Offset && !neverBegun {
		return false // a log that cannot be read contradicts nothing
	}
	end, err = s.EpochEnd(ctx, c.Partition, math.MaxInt32)
	return err == nil && end.Offset >= c.Offset
}
