package memory

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
)

// advice recommends the durable coordinator once, when the first application appears that suffers from
// this one. Its users would otherwise find out at a restart, from symptoms that do not name the cause.
type advice struct {
	log  *zap.Logger
	once sync.Once
}

// advising makes a new coordinator write its advice to log, unless that is nil.
func (c *Coordinator) advising(log *zap.Logger) *Coordinator {
	if log != nil {
		c.advice = &advice{log: log.Named("groups")}
	}
	return c
}

func (a *advice) give(user, group string) {
	if a == nil {
		return
	}
	a.once.Do(func() {
		a.log.Warn("the memory coordinator forgets its members at a restart, which pauses Kafka Connect, rebalances Kafka Streams and aborts transactions; set groups.coordinator to durable",
			zap.String("used_by", user), zap.String("group", group))
	})
}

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
