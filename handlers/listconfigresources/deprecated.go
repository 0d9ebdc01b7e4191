package listconfigresources

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// New returns a handler that lists the broker and the topics.
//
// Deprecated: Use [NewHandler].
func New(topics backend.Topics, node *settings.Node) handler.Handler {
	return NewWithStored(topics, node, nil)
}

// NewWithStored returns a handler that also lists the groups and client metrics that have dynamic
// configs. stored holds those configs, and may be nil.
//
// Deprecated: Use [NewHandler].
func NewWithStored(topics backend.Topics, node *settings.Node, stored topicadmin.StoredConfigs) handler.Handler {
	return NewHandler(Params{Topics: topics, Node: node, Stored: stored})
}
