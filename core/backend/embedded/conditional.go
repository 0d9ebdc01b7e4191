package embedded

import (
	"cmp"
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/internal/storage"
)

type conditionalAppender = storage.ConditionalAppender

// appendAt is the store's storage.ConditionalAppender. It appends the batch only if the log still ends at a.End, and
// waits until the result may be acknowledged.
func (s *Store) appendAt(ctx context.Context, a storage.ConditionalAppend) error {
	return s.appendAll(ctx, 1, nil, func(int) (backend.Appended, durability.Waiter) {
		p, err := s.topics.Partition(a.Partition)
		if err == nil {
			err = cmp.Or(ctx.Err(), p.Topic.CheckSource(""), s.disk.Room())
		}
		if err != nil {
			return partition.Refused(err), nil
		}
		return p.AppendAt(&a.Batch, a.End)
	})[0].Err
}
