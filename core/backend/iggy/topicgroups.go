package iggy

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/storage"
)

var _ storage.TopicGroups = (*Store)(nil)

// GroupsOfTopic implements storage.TopicGroups.
func (s *Store) GroupsOfTopic(ctx context.Context, topic uuid.UUID) ([]string, error) {
	o, err := s.owning(ctx)
	if err != nil {
		return nil, err
	}
	return o.groups.GroupsOfTopic(topic)
}
