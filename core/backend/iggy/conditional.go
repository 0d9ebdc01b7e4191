package iggy

import (
	"context"

	"github.com/iggykafka/gateway/internal/storage"
)

// conditionalAppender is embedded in Store. Under this unexported name, it adds nothing to the Store's API.
type conditionalAppender = storage.ConditionalAppender

// appendAt is the store's storage.ConditionalAppender: it appends a batch only if that gets the expected offset.
func (s *Store) appendAt(ctx context.Context, a storage.ConditionalAppend) error {
	p, err := s.partition(ctx, a.Partition)
	if err != nil {
		return err
	}
	if err := p.CheckWritable(); err != nil {
		return err
	}
	return p.Writer.AppendAt(ctx, a)
}
