// Package deletesharegroupoffsets handles DeleteShareGroupOffsets (key 92), version 0: it deletes a
// share group's offsets for the given topics (KIP-932). The group must have no members.
package deletesharegroupoffsets

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/internal/groups/share/shareapi"
)

// topicMemory is the memory that a topic takes in the response, in bytes.
const topicMemory = 512

var errNoOffsets = security.Refuse(kerr.UnknownTopicOrPartition, "the group has no offsets for this topic")

func newHandler(offsets shareapi.Offsets) handler.Handler {
	badRequest := handler.InvalidRequest(func(r *kmsg.DeleteShareGroupOffsetsResponse, code int16) { r.ErrorCode = code })
	// ChangeChecks declares the authorization checks: DELETE on the group, and READ on each topic.
	return handler.For(0, 0, badRequest, deleter{offsets}.delete,
		handler.RunsOn(handler.Coordinator),
		handler.HiddenIf(offsets.Service == nil), shareapi.ChangeChecks(kmsg.ACLOperationDelete))
}

type deleter struct{ shareapi.Offsets }

func (d deleter) delete(ctx context.Context, call handler.Call, req *kmsg.DeleteShareGroupOffsetsRequest) (*kmsg.DeleteShareGroupOffsetsResponse, error) {
	if err := call.Reserve(ctx, topicMemory*int64(len(req.Topics))); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	// Admit authorizes the caller and checks that the group exists and has no members.
	if err := d.Admit(ctx, call, kmsg.ACLOperationDelete, req.GroupID); err != nil {
		resp.ErrorCode, resp.ErrorMessage = shareapi.OffsetsCode(err)
		return resp, nil
	}
	for _, t := range req.Topics {
		result := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic}
		topic, err := d.Topic(ctx, call, t.Topic) // looks the topic up, and checks READ permission
		if err == nil {
			// ChangeFenced normally just calls the function. But a replica's request names its source in a
			// tagged field, and takes effect only while the topic is a mirror of that source.
			var existed bool
			err = topicadmin.ChangeFenced(ctx, d.Topics, topic, &t.UnknownTags, func() (err error) {
				// DeleteTopic deletes only the group's state for the topic.
				existed, err = d.Service.DeleteTopic(ctx, req.GroupID, topic.ID)
				return err
			})
			if existed {
				result.TopicID = topic.ID
			} else if err == nil {
				err = errNoOffsets
			}
		}
		result.ErrorCode, result.ErrorMessage = shareapi.OffsetsCode(err)
		resp.Topics = append(resp.Topics, result)
	}
	return resp, nil
}
