package iggy

import (
	"context"

	"github.com/iggykafka/gateway/internal/common/conditional"
)

type conditionalAppender = conditional.Appender

// appendAt is the store's conditional.Appender.
func (s *Store) appendAt(ctx context.Context, a conditional.Append) error {
	p, err := s.partition(ctx, a.Partition)
	if err != nil {
		return err
	}
	if err := p.CheckWritable(); err != nil {
		return err
	}
	return p.Writer.AppendAt(ctx, a)
}
