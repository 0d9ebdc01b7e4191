package offsetcommit

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
)

// earliest is the offset that KafkaJS commits to reset a group to a partition's first record. A
// store takes any negative offset for a deletion, after which a consumer may begin at the log end.
const earliest = -2

// startFinder replaces earliest with the log start offset in the commits of one request.
type startFinder struct {
	store  Store
	failed bool // the client must retry, so further lookups would only wait for more timeouts
}

// moveToStart sets a commit to the log start offset, and returns its error code. With several
// gateways, the store asks the one that leads the partition.
func (f *startFinder) moveToStart(ctx context.Context, commit *backend.Commit) int16 {
	logs, ok := backend.As[backend.Logs](f.store)
	if !ok {
		return 0 // a store that has only offsets gets the commit as it was sent
	}
	if f.failed {
		return kerr.CoordinatorLoadInProgress.Code
	}
	bounds, err := logs.Bounds(ctx, commit.Partition)
	switch {
	case errors.Is(err, backend.ErrUnknownTopic), errors.Is(err, backend.ErrUnknownPartition):
		return errcode.ForOffsets(err)
	case err != nil:
		// Clients do not expect a partition's errors, such as NOT_LEADER_OR_FOLLOWER, for a commit.
		f.failed = true
		return kerr.CoordinatorLoadInProgress.Code
	}
	commit.Offset, commit.LeaderEpoch = bounds.Start, -1
	return 0
}
