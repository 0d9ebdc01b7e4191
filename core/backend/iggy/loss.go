package iggy

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/damage"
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

// damageLister is the part of a Store that names the partitions with unreadable records.
type damageLister struct{ of *Store }

var _ damage.Lister = (*Store)(nil)

// DamagedPartitions implements damage.Lister.
func (d damageLister) DamagedPartitions() []backend.Partition {
	if d.of.serving() != nil {
		return nil
	}
	return d.of.logs.DamagedIDs()
}
