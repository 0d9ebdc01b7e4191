package offsetfile

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/core/backend"
)

// foreignEpoch reports whether a commit's leader epoch contradicts the log that it
// is imported for. Records that were copied from another store have other epochs
// here, and a consumer would take that for a truncation and go back.
//
// A commit beyond the log end keeps its epoch: there, records really are missing.
func foreignEpoch(ctx context.Context, s Store, c backend.Commit) bool {
	epochs, ok := backend.As[backend.LeaderEpochs](s)
	if !ok || c.LeaderEpoch < 0 {
		return c.LeaderEpoch > 0
	}
	end, err := epochs.EpochEnd(ctx, c.Partition, c.LeaderEpoch)
	if err != nil || end.Offset >= c.Offset {
		return false // a log that cannot be read contradicts nothing
	}
	end, err = epochs.EpochEnd(ctx, c.Partition, math.MaxInt32)
	return err == nil && end.Offset >= c.Offset
}
