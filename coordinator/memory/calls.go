package memory

import (
	"context"

	"github.com/iggykafka/gateway/coordinator"
)

// OnUnknownMember sets a function that is called just before a consumer is told that its group does not know it. That
// response is how a consumer learns of a restart. The transaction coordinator uses the function to find out until when
// a consumer may have been reading with its old membership.
//
// Call OnUnknownMember before the first request. notify must not block.
func (c *Coordinator) OnUnknownMember(notify func(group string)) { c.onUnknownMember = &notify }

func (c Coordinator) reportIfUnknown(group, member string, code coordinator.Code) {
	unknown := code == coordinator.UnknownMemberID || code == coordinator.GroupIDNotFound
	if unknown && member != "" && c.onUnknownMember != nil {
		(*c.onUnknownMember)(group)
	}
}

// Join implements [coordinator.Joiner].
func (c Coordinator) Join(ctx context.Context, r coordinator.JoinRequest) coordinator.JoinResult {
	switch {
	case r.ProtocolType == "connect":
		c.advice.give("Kafka Connect", r.Group)
	case len(r.Protocols) > 0 && r.Protocols[0].Name == "stream":
		c.advice.give("Kafka Streams", r.Group)
	}
	group, member := r.Group, r.MemberID // the rest of the request can be freed during the wait
	result := c.Host.Join(ctx, r)
	c.reportIfUnknown(group, member, result.Code)
	return result
}

// Sync implements [coordinator.Syncer].
func (c Coordinator) Sync(ctx context.Context, r coordinator.SyncRequest) coordinator.SyncResult {
	group, member := r.Group, r.MemberID // as in Join
	result := c.Host.Sync(ctx, r)
	c.reportIfUnknown(group, member, result.Code)
	return result
}

// Heartbeat implements [coordinator.Heartbeater].
func (c Coordinator) Heartbeat(ctx context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
	code := c.Host.Heartbeat(ctx, r)
	c.reportIfUnknown(r.Group, r.MemberID, code)
	return code
}

// ConsumerHeartbeat implements [coordinator.ConsumerGroups].
func (c Coordinator) ConsumerHeartbeat(ctx context.Context, r coordinator.ConsumerHeartbeatRequest) coordinator.ConsumerHeartbeatResult {
	result := c.Host.ConsumerHeartbeat(ctx, r)
	c.reportIfUnknown(r.Group, r.MemberID, result.Code)
	return result
}

// StreamsHeartbeat implements [coordinator.StreamsGroups].
func (c Coordinator) StreamsHeartbeat(ctx context.Context, r coordinator.StreamsHeartbeatRequest) coordinator.StreamsHeartbeatResult {
	c.advice.give("Kafka Streams", r.Group)
	result := c.Host.StreamsHeartbeat(ctx, r)
	c.reportIfUnknown(r.Group, r.MemberID, result.Code)
	return result
}

// CheckCommit implements [coordinator.CommitChecker].
func (c Coordinator) CheckCommit(ctx context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
	code := c.Host.CheckCommit(ctx, r)
	if r.Commit != nil && r.Commit.Transactional { // the response goes to a producer
		c.advice.give("transactional offsets", r.Group)
	} else {
		c.reportIfUnknown(r.Group, r.MemberID, code)
	}
	return code
}
