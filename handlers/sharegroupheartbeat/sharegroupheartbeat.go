// Package sharegroupheartbeat handles ShareGroupHeartbeat (key 76), version 1. With this
// one request, a member of a share group joins, stays alive, receives its assignment and
// leaves.
//
// KIP-932. Version 0 belonged to the early access release, and Kafka has removed it.
package sharegroupheartbeat

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/topiccatalog"
)

// topicMemory is what one topic of a subscription or an assignment takes in memory, and
// partitionMemory what one partition takes, in bytes.
const (
	topicMemory     = 160
	partitionMemory = 8
)

var badRequest = handler.InvalidRequest(func(r *kmsg.ShareGroupHeartbeatResponse, code int16) { r.ErrorCode = code })

var checks = []handler.Check{
	{Operation: kmsg.ACLOperationRead, Resource: kmsg.ACLResourceTypeGroup, Of: "the group", Code: kerr.GroupAuthorizationFailed.Code},
	{
		Operation: kmsg.ACLOperationDescribe, Resource: kmsg.ACLResourceTypeTopic, Of: "each subscribed topic",
		Code: kerr.TopicAuthorizationFailed.Code, When: "the request names topics",
	},
}

// Topics is the part of a backend that the handler needs.
type Topics interface {
	AllTopics(ctx context.Context) ([]backend.Topic, error)
}

// New returns the handler. If groups is nil, the API is not advertised and every request
// gets UNSUPPORTED_VERSION.
func New(groups coordinator.ShareGroups, topics Topics) handler.Handler {
	h := heartbeater{groups: groups, catalogs: topiccatalog.New(topics)}
	return handler.New(1, 1, shape, badRequest, h.heartbeat, handler.RunsOn(handler.Coordinator),
		handler.Authorizes(checks...), handler.HiddenIf(groups == nil))
}

type heartbeater struct {
	groups   coordinator.ShareGroups
	catalogs *topiccatalog.Catalogs
}

func (h heartbeater) heartbeat(ctx context.Context, call handler.Call, req *kmsg.ShareGroupHeartbeatRequest) (*kmsg.ShareGroupHeartbeatResponse, error) {
	if h.groups == nil {
		return refuse(kerr.UnsupportedVersion.Code, ""), nil
	}
	if !call.Allowed(ctx, kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, req.GroupID) {
		return refuse(kerr.GroupAuthorizationFailed.Code, ""), nil
	}
	for _, topic := range req.SubscribedTopicNames {
		if !call.Allowed(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, topic) {
			return refuse(kerr.TopicAuthorizationFailed.Code, ""), nil
		}
	}
	if err := call.Reserve(ctx, int64(len(req.SubscribedTopicNames))*topicMemory); err != nil {
		return nil, err
	}
	result := h.groups.ShareHeartbeat(ctx, coordinator.ShareHeartbeatRequest{
		Group: req.GroupID, MemberID: req.MemberID, Epoch: req.MemberEpoch, RackID: req.RackID,
		ClientID: call.ClientID, ClientHost: call.Host, Topics: req.SubscribedTopicNames, Catalog: h.catalogs.Current(ctx),
	})
	if result.Code != coordinator.None {
		return refuse(int16(result.Code), result.Message), nil
	}
	var size int64
	for _, t := range result.Assignment {
		size += topicMemory + int64(len(t.Partitions))*partitionMemory
	}
	if err := call.Reserve(ctx, size); err != nil {
		return nil, err
	}
	return response(req.MemberID, result), nil
}

func response(memberID string, result coordinator.ShareHeartbeatResult) *kmsg.ShareGroupHeartbeatResponse {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	resp.MemberID, resp.MemberEpoch = &memberID, result.Epoch
	resp.HeartbeatIntervalMillis = int32(min(result.HeartbeatInterval.Milliseconds(), math.MaxInt32)) // #nosec G115 -- capped
	if result.Assignment != nil {
		topics := make([]kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition, len(result.Assignment))
		for i, t := range result.Assignment {
			topics[i].TopicID, topics[i].Partitions = t.ID, t.Partitions
		}
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{TopicPartitions: topics}
	}
	return resp
}

func refuse(code int16, message string) *kmsg.ShareGroupHeartbeatResponse {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	resp.ErrorCode = code
	if message != "" {
		resp.ErrorMessage = &message
	}
	return resp
}
