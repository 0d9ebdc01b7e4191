package backend

import (
	"context"

	"github.com/google/uuid"
)

// KeptPrefix begins a special topic name. A DeleteTopics request for KeptPrefix followed by a topic's ID discards the
// state that the backend has kept for that topic; see [KeptTopics]. No real topic can have such a name.
const KeptPrefix = "kept:"

// KeptTopics is the optional capability of a backend whose topics can disappear and return with the
// same ID. Such a topic is unknown meanwhile, but the backend keeps its state.
type KeptTopics interface {
	// KeepsTopic reports whether an unknown topic may return. If so, a caller that stores its own state under the
	// topic's ID should keep that state too.
	KeepsTopic(ctx context.Context, id uuid.UUID) (bool, error)
	// DiscardTopic removes the kept state of a topic, and no records. It returns ErrUnknownTopic if
	// there is no such state, or if the topic has returned. principal is for the backend's log.
	DiscardTopic(ctx context.Context, id uuid.UUID, principal string) error
}
