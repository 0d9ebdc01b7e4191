package memory

import (
	"context"

	"github.com/iggykafka/gateway/coordinator"
)

// Join implements [coordinator.Joiner].
func (c Coordinator) Join(ctx context.Context, r coordinator.JoinRequest) coordinator.JoinResult {
	switch {
	case r.ProtocolType == "connect":
		c.advice.give("Kafka Connect", r.Group)
	case len(r.Protocols) > 0 && r.Protocols[0].Name == "stream":
		c.advice.give("Kafka Streams", r.Group)
	}
	return c.Host.Join(ctx, r)
}

// StreamsHeartbeat implements [coordinator.StreamsGroups].
func (c Coordinator) StreamsHeartbeat(ctx context.Context, r coordinator.StreamsHeartbeatRequest) coordinator.StreamsHeartbeatResult {
	c.advice.give("Kafka Streams", r.Group)
	return c.Host.StreamsHeartbeat(ctx, r)
}

// CheckCommit implements [coordinator.CommitChecker].
func (c Coordinator) CheckCommit(ctx context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
	if r.Commit != nil && r.Commit.Transactional {
		c.advice.give("transactional offsets", r.Group)
	}
	return c.Host.CheckCommit(ctx, r)
}
