package routed

import (
	"context"

	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/storage"
)

// appendIfEnd is the conditional append.
var appendIfEnd = newMethod("AppendAt", leaderWrite, func(s Store, ctx context.Context, a storage.ConditionalAppend) (peer.Empty, error) {
	return peer.Empty{}, storage.ConditionalAppenderOf(s)(ctx, a)
})

// appendOnLeader is the backend's storage.ConditionalAppender.
func (b *Backend) appendOnLeader(ctx context.Context, a storage.ConditionalAppend) error {
	_, err := appendIfEnd.onLeader(ctx, b, a.Partition, a)
	return err
}
