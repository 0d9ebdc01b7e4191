package routed

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
)

var (
	pendingLoss = newMethod("PendingLoss", leaderRead, Store.PendingLoss)
	acceptLoss  = newMethod("AcceptLoss", leaderWrite, unpack(Store.AcceptLoss))
)

// PendingLoss implements backend.LossRecovery.
func (b *Backend) PendingLoss(ctx context.Context, p backend.Partition) (backend.Loss, error) {
	return pendingLoss.onLeader(ctx, b, p, p)
}

// AcceptLoss implements backend.LossRecovery.
func (b *Backend) AcceptLoss(ctx context.Context, p backend.Partition, principal string) (backend.Loss, error) {
	return acceptLoss.onLeader(ctx, b, p, at[string]{p, principal})
}
