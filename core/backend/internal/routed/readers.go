package routed

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/storage"
)

var _ storage.TopicGroups = (*Backend)(nil)

// GroupsOfTopic implements storage.TopicGroups.
func (b *Backend) GroupsOfTopic(ctx context.Context, topic uuid.UUID) ([]string, error) {
	if groups, err := groupsOfTopic.onController(ctx, b, topic); err == nil {
		return groups, nil
	}
	return b.OffsetGroups(ctx) // during an upgrade, the controller may lack the method
}

var groupsOfTopic = newMethod("GroupsOfTopic", controllerRead, func(s Store, ctx context.Context, topic uuid.UUID) ([]string, error) {
	return storage.GroupsOfTopic(ctx, s, topic)
})
