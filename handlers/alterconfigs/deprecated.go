package alterconfigs

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// New returns a handler that changes only topic configs.
//
// Deprecated: Use [NewHandler].
func New(topics backend.Topics, catalog *topicconfig.Catalog, node *settings.Node) handler.Handler {
	return NewWithStored(topics, catalog, node, nil)
}

// NewWithStored returns a handler that also changes the dynamic configs of brokers, groups and
// client metrics. Those are held by stored, which may be nil.
//
// Deprecated: Use [NewHandler].
func NewWithStored(topics backend.Topics, catalog *topicconfig.Catalog, node *settings.Node, stored topicadmin.StoredConfigs) handler.Handler {
	return NewHandler(Params{Topics: topics, Catalog: catalog, Node: node, Stored: stored})
}
