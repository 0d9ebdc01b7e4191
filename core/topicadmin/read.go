package topicadmin

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage"
)

// ReadEach calls read for each of a request's partitions, and returns when all calls have. As many calls run at once
// as logs allows. The store may serve all of them from state that it has confirmed since ReadEach began, however long
// they take.
func ReadEach[T any](ctx context.Context, logs backend.Logs, partitions []T, read func(context.Context, *T)) {
	storage.ReadEach(storage.WithArrival(ctx), backend.ConcurrencyOf(logs).Reads, partitions, read)
}
