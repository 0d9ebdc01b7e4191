package embedded

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/storage"
)

var _ storage.TopicGroups = (*Store)(nil)

// GroupsOfTopic implements storage.TopicGroups.
func (s *Store) GroupsOfTopic(_ context.Context, topic uuid.UUID) ([]string, error) {
	return call(s, func() ([]string, error) { return s.offsets.GroupsOfTopic(topic) })
}
