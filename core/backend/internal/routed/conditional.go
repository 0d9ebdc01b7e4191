package routed

import (
	"context"

	"github.com/iggykafka/gateway/internal/common/conditional"
	"github.com/iggykafka/gateway/internal/common/peer"
)

// appendIfEnd is a method of its own, so that a leader of an older release refuses it instead of
// ignoring the condition.
var appendIfEnd = newMethod("AppendAt", leaderWrite, func(s Store, ctx context.Context, a conditional.Append) (peer.Empty, error) {
	return peer.Empty{}, conditional.Of(s)(ctx, a)
})

// appendOnLeader is the backend's conditional.Appender.
func (b *Backend) appendOnLeader(ctx context.Context, a conditional.Append) error {
	_, err := appendIfEnd.onLeader(ctx, b, a.Partition, a)
	return err
}
