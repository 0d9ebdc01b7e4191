package topicadmin

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage"
)

// sharingChanges is how many calls of ChangeEach can share a sync.
const sharingChanges = 64

// ChangeEach calls change for each of a request's partitions, and returns when all calls have. It is for a change to
// a partition's metadata, such as its log start offset, which waits for a sync as an offset commit does. If the commits
// of logs can share a sync, several calls run at once, so that these do too.
func ChangeEach[T any](ctx context.Context, logs backend.Logs, partitions []T, change func(context.Context, *T)) {
	limit := 1
	if backend.ConcurrencyOf(logs).Commits {
		limit = sharingChanges
	}
	storage.ReadEach(ctx, limit, partitions, func(ctx context.Context, partition *T) {
		backend.Waiting(ctx) // lets the next call begin
		change(ctx, partition)
	})
}
