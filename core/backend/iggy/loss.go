package iggy

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

var _ backend.LossRecovery = (*Store)(nil)

// PendingLoss implements backend.LossRecovery.
func (s *Store) PendingLoss(ctx context.Context, id backend.Partition) (backend.Loss, error) {
	if err := s.leading(ctx); err != nil {
		return backend.Loss{}, err
	}
	return withoutRefusal(s.logs.PendingLoss(ctx, id))
}

// AcceptLoss implements backend.LossRecovery.
func (s *Store) AcceptLoss(ctx context.Context, id backend.Partition, principal string) (backend.Loss, error) {
	if err := s.leading(ctx); err != nil {
		return backend.Loss{}, err
	}
	return withoutRefusal(s.logs.AcceptLoss(ctx, id, principal))
}

// withoutRefusal turns the error of a partition that Iggy refuses into a storage failure, whose reason the operator
// sees. As a passing error it would become NOT_CONTROLLER, and the client would retry until its timeout.
func withoutRefusal(loss backend.Loss, err error) (backend.Loss, error) {
	if errors.Is(err, driver.ErrRefused) {
		return loss, fmt.Errorf("%w: %w", backend.ErrStorage, driver.ErrRefused)
	}
	return loss, err
}
