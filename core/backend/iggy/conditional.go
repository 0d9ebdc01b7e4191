package iggy

import (
	"context"

	"github.com/iggykafka/gateway/internal/common/conditional"
)

var _ conditional.Appender = (*Store)(nil)

// AppendAt implements conditional.Appender.
func (s *Store) AppendAt(ctx context.Context, a conditional.Append) error {
	p, err := s.partition(ctx, a.Partition)
	if err != nil {
		return err
	}
	if err := p.CheckWritable(); err != nil {
		return err
	}
	return p.Writer.AppendAt(ctx, a)
}
