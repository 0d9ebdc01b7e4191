package describeconfigs

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// New returns a handler for topic configs and static broker configs.
//
// Deprecated: Use [NewHandler].
func New(topics backend.Topics, catalog *topicconfig.Catalog, node *settings.Node, broker settings.Broker) handler.Handler {
	return NewWithStored(topics, catalog, node, broker, nil)
}

// NewWithStored returns a handler that also describes the dynamic configs of brokers, groups and
// client metrics. Those are held by stored, which may be nil.
//
// Deprecated: Use [NewHandler].
func NewWithStored(
	topics backend.Topics, catalog *topicconfig.Catalog, node *settings.Node, broker settings.Broker, stored topicadmin.StoredConfigs,
) handler.Handler {
	return NewHandler(Params{Topics: topics, Catalog: catalog, Node: node, Broker: broker, Stored: stored})
}
