package iggy

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// RetentionInterval is the time between two checks of the topics' retention limits.
const RetentionInterval = retention.Interval

var _ backend.TopicDefaults = (*Store)(nil)

// AlterTopicDefaults implements backend.TopicDefaults.
func (s *Store) AlterTopicDefaults(ctx context.Context, change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	return s.changeTopics(ctx, func(c *catalog.Catalog) error { return c.AlterTopicDefaults(ctx, change) })
}
