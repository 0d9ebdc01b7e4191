package backend

import (
	"context"

	"github.com/iggykafka/gateway/core/topicconfig"
)

// TopicDefaults is the optional capability to store dynamic topic defaults, such as
// log.retention.ms. Without it, clients cannot change broker configs.
//
// The backend passes the defaults to the Adopt method of its topicconfig.Catalog. At
// startup, it must do so before it applies retention, because a built-in default could
// otherwise delete records.
type TopicDefaults interface {
	// AlterTopicDefaults calls change with the current defaults, replaces them with the
	// result and applies them to existing topics. Calls are serialized. change must not
	// modify its argument.
	//
	// If change returns an error, AlterTopicDefaults returns it unchanged. It returns a
	// topicconfig.Error if the new defaults are invalid, and a *ConfigError if the backend
	// cannot honor them.
	AlterTopicDefaults(ctx context.Context, change func(present topicconfig.Defaults) (topicconfig.Defaults, error)) error
}
