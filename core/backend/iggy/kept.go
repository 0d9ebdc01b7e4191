package iggy

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
)

var _ backend.KeptTopics = (*Store)(nil)

// KeepsTopic implements backend.KeptTopics.
func (s *Store) KeepsTopic(_ context.Context, id uuid.UUID) (bool, error) {
	if err := s.serving(); err != nil {
		return false, err
	}
	return s.meta.HasTopic(id), nil
}

// DiscardTopic implements backend.KeptTopics. Among several gateways, only the controller serves it.
func (s *Store) DiscardTopic(ctx context.Context, id uuid.UUID, principal string) error {
	return s.changeTopics(ctx, func(c *catalog.Catalog) error { return c.Discard(ctx, id, principal) })
}
