package iggy

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
)

var _ backend.LossRecovery = (*Store)(nil)

// PendingLoss implements backend.LossRecovery.
func (s *Store) PendingLoss(ctx context.Context, id backend.Partition) (backend.Loss, error) {
	if err := s.leading(ctx); err != nil {
		return backend.Loss{}, err
	}
	return s.logs.PendingLoss(ctx, id)
}

// AcceptLoss implements backend.LossRecovery.
func (s *Store) AcceptLoss(ctx context.Context, id backend.Partition, principal string) (backend.Loss, error) {
	if err := s.leading(ctx); err != nil {
		return backend.Loss{}, err
	}
	return s.logs.AcceptLoss(ctx, id, principal)
}
