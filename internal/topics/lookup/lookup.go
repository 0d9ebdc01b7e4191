// Package lookup finds the topics that a request names, if the caller may use them.
package lookup

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/requests/storewait"
)

// ByName authorizes op before it looks a name up, so that a denial does not reveal whether the
// topic exists. The error is kerr.TopicAuthorizationFailed or the backend's.
func ByName(ctx context.Context, call handler.Call, topics backend.Topics, op kmsg.ACLOperation, name string) (backend.Topic, error) {
	if !call.Allowed(ctx, op, kmsg.ACLResourceTypeTopic, name) {
		return backend.Topic{}, kerr.TopicAuthorizationFailed
	}
	return storewait.LookUp(ctx, &call, topics.Topic, name)
}

// ByID is like ByName, but looks the topic up before it authorizes op, because ACLs go by name. An ID is no secret, so
// the error may reveal whether it exists: that for an unknown ID is kerr.UnknownTopicID.
func ByID(ctx context.Context, call handler.Call, topics backend.Topics, op kmsg.ACLOperation, id uuid.UUID) (backend.Topic, error) {
	topic, err := storewait.LookUp(ctx, &call, topics.TopicByID, id)
	switch {
	case errors.Is(err, backend.ErrUnknownTopic):
		return backend.Topic{}, kerr.UnknownTopicID
	case err == nil && !call.Allowed(ctx, op, kmsg.ACLResourceTypeTopic, topic.Name):
		return backend.Topic{}, kerr.TopicAuthorizationFailed
	}
	return topic, err
}

// Topic is ByID if the request's version has IDs, and otherwise ByName.
func Topic(ctx context.Context, call handler.Call, topics backend.Topics, op kmsg.ACLOperation, name string, id uuid.UUID, hasID bool) (backend.Topic, error) {
	if hasID {
		return ByID(ctx, call, topics, op, id)
	}
	return ByName(ctx, call, topics, op, name)
}

// Code returns the error code for the result of a lookup. ofBackend is a function of package errcode.
func Code(err error, ofBackend func(error) int16) int16 {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return refusal.Code
	}
	return ofBackend(err)
}
