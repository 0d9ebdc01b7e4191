package backend

import (
	"context"

	"github.com/google/uuid"
)

// KeptPrefix and a topic's ID form the name under which DeleteTopics discards the topic's kept
// state. No topic can have such a name.
const KeptPrefix = "kept:"

// KeptTopics is the optional capability of a backend whose topics can disappear and return with the
// same ID. Such a topic is unknown meanwhile, but the backend keeps its state.
type KeptTopics interface {
	// KeepsTopic reports whether an unknown topic may return. Whoever stores state under its ID
	// should then keep that too.
	KeepsTopic(ctx context.Context, id uuid.UUID) (bool, error)
	// DiscardTopic removes the kept state of a topic, and no records. It returns ErrUnknownTopic if
	// there is no such state, or if the topic has returned. principal is for the backend's log.
	DiscardTopic(ctx context.Context, id uuid.UUID, principal string) error
}
