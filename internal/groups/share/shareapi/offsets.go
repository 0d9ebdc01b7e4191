package shareapi

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/topics/lookup"
)

// Offsets are the dependencies of the handlers that change share group offsets.
type Offsets struct {
	// Service is nil if share groups are off.
	Service *share.Service
	Groups  coordinator.ShareGroups
	Topics  backend.Topics
}

// NewOffsets finds the coordinator's share groups, which it has if service is not nil.
func NewOffsets(service *share.Service, c coordinator.Coordinator, topics backend.Topics) Offsets {
	groups, _ := coordinator.As[coordinator.ShareGroups](c)
	return Offsets{service, groups, topics}
}

// Admit returns nil if the caller may change the offsets of a group, and the group has no members.
func (o Offsets) Admit(ctx context.Context, call handler.Call, op kmsg.ACLOperation, group string, create bool) error {
	switch {
	case o.Service == nil:
		return ErrOff
	case !call.Allowed(ctx, op, kmsg.ACLResourceTypeGroup, group):
		return kerr.GroupAuthorizationFailed
	case group == "" || len(group) > maxGroupID:
		return kerr.InvalidGroupID
	}
	if !create { // a group that has expired exists as long as it has offsets
		stored, err := o.Service.Groups(ctx)
		if err != nil {
			return err
		}
		_, create = slices.BinarySearch(stored, group)
	}
	switch code, message := o.Groups.CheckShareGroupEmpty(ctx, group, create); {
	case code == coordinator.None:
		return nil
	case message == "":
		return kerr.ErrorForCode(int16(code))
	default:
		return &security.Refusal{Code: kerr.TypedErrorForCode(int16(code)), Text: message}
	}
}

// Topic returns a topic that the caller may read.
func (o Offsets) Topic(ctx context.Context, call handler.Call, name string) (backend.Topic, error) {
	return lookup.ByName(ctx, call, o.Topics, kmsg.ACLOperationRead, name)
}

// ChangeChecks are the ACL checks of Admit and Topic.
func ChangeChecks(op kmsg.ACLOperation) handler.Option {
	return handler.Authorizes(
		handler.Check{Operation: op, Resource: kmsg.ACLResourceTypeGroup, Of: "the group", Code: kerr.GroupAuthorizationFailed.Code},
		handler.Check{Operation: kmsg.ACLOperationRead, Resource: kmsg.ACLResourceTypeTopic, Of: "each topic", Code: kerr.TopicAuthorizationFailed.Code},
	)
}
