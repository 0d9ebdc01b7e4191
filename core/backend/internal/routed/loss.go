package routed

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
)

// A store without backend.LossRecovery withholds no partition, so it has no loss.
var (
	pendingLoss = newMethod("PendingLoss", reads, func(s Store, ctx context.Context, p backend.Partition) (backend.Loss, error) {
		if recovery, ok := s.(backend.LossRecovery); ok {
			return recovery.PendingLoss(ctx, p)
		}
		return backend.Loss{}, nil
	})
	acceptLoss = newMethod("AcceptLoss", writes, func(s Store, ctx context.Context, r at[string]) (backend.Loss, error) {
		if recovery, ok := s.(backend.LossRecovery); ok {
			return recovery.AcceptLoss(ctx, r.Partition, r.Value)
		}
		return backend.Loss{}, nil
	})
)

// PendingLoss implements backend.LossRecovery.
func (b *Backend) PendingLoss(ctx context.Context, p backend.Partition) (backend.Loss, error) {
	return pendingLoss.onLeader(ctx, b, p, p)
}

// AcceptLoss implements backend.LossRecovery.
func (b *Backend) AcceptLoss(ctx context.Context, p backend.Partition, principal string) (backend.Loss, error) {
	return acceptLoss.onLeader(ctx, b, p, at[string]{p, principal})
}
