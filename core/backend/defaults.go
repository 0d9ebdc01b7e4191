package backend

import (
	"context"

	"github.com/iggykafka/gateway/core/topicconfig"
)

// TopicDefaults is the optional capability to store dynamic topic defaults, such as
// log.retention.ms. Without it, clients cannot change broker configs.
//
// The backend passes the defaults to its topicconfig.Catalog with Adopt. At startup it does so
// before it applies retention: a built-in default could otherwise delete records.
type TopicDefaults interface {
	// AlterTopicDefaults replaces the defaults by what change returns for the present ones, and
	// applies them to existing topics. Changes happen one after another. change must not modify
	// its argument; its error is returned as it is. topicconfig.Error, *ConfigError.
	AlterTopicDefaults(ctx context.Context, change func(present topicconfig.Defaults) (topicconfig.Defaults, error)) error
}
