package storage

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// TopicGroups is a backend that has an index of its committed offsets by topic.
type TopicGroups interface {
	// GroupsOfTopic returns all groups that have committed offsets for a topic, and perhaps some that no longer do.
	GroupsOfTopic(ctx context.Context, topic uuid.UUID) ([]string, error)
}

// GroupsOfTopic is [TopicGroups.GroupsOfTopic] for any backend. Without an index, it returns all groups.
func GroupsOfTopic(ctx context.Context, offsets backend.Offsets, topic uuid.UUID) ([]string, error) {
	if index, ok := backend.As[TopicGroups](offsets); ok {
		return index.GroupsOfTopic(ctx, topic)
	}
	return offsets.OffsetGroups(ctx)
}
